#include "base/http/headers.h"

#include <string.h>

#include "base/check.h"
#include "base/text/split.h"

void headers_init(struct headers *h, struct arena *arena)
{
    *h = (struct headers){.arena = arena};
}

void headers_reserve(struct headers *h, size_t n)
{
    struct header *v;

    if (h->alloc - h->n >= n) {
        return;
    }
    h->alloc = h->n + n;
    v = arena_alloc(h->arena, h->alloc * sizeof *v);
    if (h->n > 0) {
        memcpy(v, h->v, h->n * sizeof *v);
    }
    h->v = v;
}

/* What a name may consist of, in lower case; 0: nothing else. */
static const char header_lower[256] = {
#define SAME(c) [c] = (c)
#define BOTH(c) [c] = (c), [(c) - 32] = (c)
    SAME('!'), SAME('#'), SAME('$'), SAME('%'), SAME('&'), SAME('\''), SAME('*'), SAME('+'),
    SAME('-'), SAME('.'), SAME('^'), SAME('_'), SAME('`'), SAME('|'),  SAME('~'), SAME('0'),
    SAME('1'), SAME('2'), SAME('3'), SAME('4'), SAME('5'), SAME('6'),  SAME('7'), SAME('8'),
    SAME('9'), BOTH('a'), BOTH('b'), BOTH('c'), BOTH('d'), BOTH('e'),  BOTH('f'), BOTH('g'),
    BOTH('h'), BOTH('i'), BOTH('j'), BOTH('k'), BOTH('l'), BOTH('m'),  BOTH('n'), BOTH('o'),
    BOTH('p'), BOTH('q'), BOTH('r'), BOTH('s'), BOTH('t'), BOTH('u'),  BOTH('v'), BOTH('w'),
    BOTH('x'), BOTH('y'), BOTH('z'),
#undef BOTH
#undef SAME
};

/* Marks all but lower-case letters, digits, hyphens and underscores. */
static inline slice_vector header_unusual_in_name(slice_vector v)
{
    return ~(((v >= 'a') & (v <= 'z')) | ((v >= '0') & (v <= '9')) | (v == '-') | (v == '_'));
}

static bool header_name_is_usual(struct slice name)
{
    return slice_has_none(name, header_unusual_in_name);
}

void headers_add(struct headers *h, struct slice name, struct slice value)
{
    char *lower = arena_strdup(h->arena, name);

    for (size_t i = header_name_is_usual(name) ? name.n : 0; i < name.n; i++) {
        char c = header_lower[(unsigned char)lower[i]];
        lower[i] = c != 0 ? c : lower[i];
    }
    headers_add_static(h, slice_of(lower, name.n), arena_slice(h->arena, value));
}

/* Copies @n bytes in lower case, and returns whether they are all usual ones. */
static inline __attribute__((always_inline)) bool header_lower_usual(char *to, const char *from,
                                                                     size_t n)
{
    slice_vector v = {0};

    memcpy(&v, from, n);
    v |= (v >= 'A') & (v <= 'Z') & ('a' - 'A');
    memcpy(to, &v, n);
    return slice_vector_first(header_unusual_in_name(v)) >= n;
}

/* The same for the first and the last @n bytes of @name, unless those are not all of it. */
static inline __attribute__((always_inline)) bool header_lower_ends(char *to, struct slice name,
                                                                    size_t n)
{
    return name.n >= n && name.n <= 2 * n && header_lower_usual(to, name.p, n) &&
           header_lower_usual(to + name.n - n, name.p + name.n - n, n);
}

struct slice header_name_copy(struct arena *arena, struct slice name)
{
    char *lower = arena_alloc(arena, name.n + 1);
    const bool is_done = header_lower_ends(lower, name, SLICE_VECTOR_BYTES / 2) ||
                         header_lower_ends(lower, name, SLICE_VECTOR_BYTES);

    for (size_t i = 0; !is_done && i < name.n; i++) {
        lower[i] = header_lower[(unsigned char)name.p[i]];
        if (lower[i] == 0) {
            return (struct slice){NULL, 0};
        }
    }
    lower[name.n] = 0;
    return slice_of(name.n > 0 ? lower : NULL, name.n);
}

static struct slice header_put(char **to, struct slice s)
{
    const struct slice copy = slice_of(*to, s.n);

    *slice_put(*to, s) = 0;
    *to += s.n + 1;
    return copy;
}

void headers_copy(struct headers *h, const struct headers *from)
{
    size_t bytes = 0;
    char *to;

    if (from->n == 0) {
        return;
    }
    for (size_t i = 0; i < from->n; i++) {
        bytes += from->v[i].name.n + from->v[i].value.n + 2;
    }
    headers_reserve(h, from->n);
    to = arena_alloc(h->arena, bytes);
    for (size_t i = 0; i < from->n; i++) {
        const struct slice name = header_put(&to, from->v[i].name);
        headers_add_static(h, name, header_put(&to, from->v[i].value));
    }
}

void headers_remove(struct headers *h, const char *name)
{
    size_t n = 0;

    for (size_t i = 0; i < h->n; i++) {
        if (slice_eq(h->v[i].name, slice_str(name))) {
            h->n_bytes -= h->v[i].name.n + h->v[i].value.n + 32;
        } else {
            h->v[n++] = h->v[i];
        }
    }
    h->n = n;
}

void headers_set(struct headers *h, const char *name, struct slice value)
{
    headers_remove(h, name);
    headers_add(h, slice_str(name), value);
}

struct slice headers_find(const struct headers *h, struct slice name)
{
    for (size_t i = 0; i < h->n; i++) {
        if (slice_eq(h->v[i].name, name)) {
            return h->v[i].value;
        }
    }
    return (struct slice){NULL, 0};
}

bool header_name_ok(struct slice name)
{
    bool ok = name.n > 0;

    for (size_t i = header_name_is_usual(name) ? name.n : 0; i < name.n; i++) {
        ok = ok && header_lower[(unsigned char)name.p[i]] != 0;
    }
    return ok;
}

bool header_value_ok(struct slice value)
{
    bool plain = header_is_printable(value);

    for (size_t i = 0; !plain && i < value.n; i++) {
        unsigned char c = (unsigned char)value.p[i];
        if ((c < 0x20 && c != '\t') || c == 0x7f) {
            return false;
        }
    }
    /* Only spaces and tabs are left below '!'. */
    return value.n == 0 ||
           ((unsigned char)value.p[0] > ' ' && (unsigned char)value.p[value.n - 1] > ' ');
}

bool header_is_hop_by_hop(struct slice name)
{
    switch (name.n) { /* Asked of every header of every message, several times. */
    case 2:
        return slice_eq(name, SLICE("te"));
    case 6:
        return slice_eq(name, SLICE("expect"));
    case 7:
        return slice_eq(name, SLICE("upgrade")) || slice_eq(name, SLICE("trailer"));
    case 10:
        return slice_eq(name, SLICE("connection")) || slice_eq(name, SLICE("keep-alive"));
    case 14:
        return slice_eq(name, SLICE("http2-settings"));
    case 16:
        return slice_eq(name, SLICE("proxy-connection"));
    case 17:
        return slice_eq(name, SLICE("transfer-encoding"));
    case 18:
        return slice_eq(name, SLICE("proxy-authenticate"));
    case 19:
        return slice_eq(name, SLICE("proxy-authorization"));
    default:
        return false;
    }
}

bool headers_connection_names(const struct headers *h)
{
    for (size_t i = 0; i < h->n; i++) {
        if (slice_eq(h->v[i].name, SLICE("connection")) &&
            !slice_ieq(h->v[i].value, SLICE("keep-alive")) &&
            !slice_ieq(h->v[i].value, SLICE("close"))) {
            return true;
        }
    }
    return false;
}

bool headers_connection_has(const struct headers *h, struct slice name)
{
    for (size_t i = 0; i < h->n; i++) {
        struct slice rest = h->v[i].value;
        if (!slice_eq(h->v[i].name, SLICE("connection"))) {
            continue;
        }
        while (rest.n > 0) {
            if (slice_ieq(slice_trim(split_next(&rest, ',')), name)) {
                return true;
            }
        }
    }
    return false;
}

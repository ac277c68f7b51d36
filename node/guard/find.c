#include "node/guard/find.h"

#include <stdint.h>
#include <string.h>

#include "base/check.h"

const unsigned char find_class[256] = {
    ['0' ... '9'] = FIND_DIGIT, ['A' ... 'Z'] = FIND_UPPER,
    ['a' ... 'z'] = FIND_LOWER, ['_'] = FIND_LOW,
    ['-'] = FIND_DASH,          ['%'] = FIND_LOCAL,
    ['+'] = FIND_LOCAL,         ['.'] = FIND_LOCAL,
    ['('] = FIND_OPEN,          [0xc3 ... 0xc5] = FIND_LATIN,
};

typedef unsigned char find_bytes __attribute__((vector_size(16)));
typedef uint64_t find_halves __attribute__((vector_size(16)));

/* Personal data and secrets have one of these in their first word or right behind it; the others
 * begin with one. */
static inline find_halves find_hints(find_bytes v, enum find_kind kind)
{
    switch (kind) {
    case FIND_PII:
        return (find_halves)((v - '0' < 10) | (v == '+') | (v == '(') | (v == '@'));
    case FIND_SECRET:
        return (find_halves)((v == '_') | (v == '-') | (v == ':') | (v == '=') | (v == 'A') |
                             (v == 'G') | (v == 'J') | (v == 'w'));
    case FIND_URL:
        return (find_halves)((v == 'h') | (v == 'H') | (v == 'w') | (v == '/'));
    case FIND_INVISIBLE:
        return (find_halves)((v == 0xe1) | (v == 0xe2) | (v == 0xef) | (v == 0xf3));
    case FIND_MARK:
        break;
    }
    return (find_halves)((v == '<') | (v == '\\'));
}

static inline __attribute__((always_inline)) size_t find_hint(const struct find *f, size_t at,
                                                              enum find_kind kind)
{
    _Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "the first byte has the lowest bits");
    for (; at < f->text.n; at += sizeof(find_bytes)) {
        size_t left = f->text.n - at, back = 0;
        unsigned __int128 bits;
        find_bytes v = {0};
        find_halves is;
        if (f->text.n >= sizeof v) { /* The last block overlaps the one before. */
            back = left < sizeof v ? sizeof v - left : 0;
            memcpy(&v, f->text.p + at - back, sizeof v);
        } else {
            memcpy(&v, f->text.p + at, left);
        }
        is = find_hints(v, kind);
        if ((is[0] | is[1]) == 0) {
            continue;
        }
        bits = ((unsigned __int128)is[1] << 64 | is[0]) >> (8 * back);
        if (bits != 0) {
            int low = (uint64_t)bits == 0 ? 64 : 0;
            return at + (size_t)(low + __builtin_ctzll((uint64_t)(bits >> low))) / 8;
        }
    }
    return f->text.n;
}

/* Most texts hold nothing: on to the word of the next hint. The end of the text is one, too. */
static size_t find_pass(struct find *f, size_t at, enum find_kind kind)
{
    const unsigned char *p = (const unsigned char *)f->text.p;
    size_t to = kind == FIND_PII ? find_hint(f, at, FIND_PII) : find_hint(f, at, FIND_SECRET);

    while (to < f->text.n && p[to] == 'w' && (to == 0 || p[to - 1] != 's')) { /* Not "password". */
        to = find_hint(f, to + 1, FIND_SECRET);
    }
    f->hint = to;
    if (to < f->text.n && find_among(p[to], ":=")) {
        return to;
    }
    while (to > at && ((find_class[p[to - 1]] & (FIND_TOKEN | FIND_LOCAL | FIND_LATIN)) != 0 ||
                       p[to - 1] == '\'' || (to > 1 && find_class[p[to - 2]] == FIND_LATIN))) {
        to--;
    }
    return to;
}

size_t find_start(struct find *f, size_t at, enum find_kind kind)
{
    const unsigned char *p = (const unsigned char *)f->text.p;
    unsigned first = kind == FIND_SECRET ? FIND_UPPER | FIND_LOWER | FIND_DASH : ~0u;
    size_t n = f->text.n;

    if (kind != FIND_PII && kind != FIND_SECRET) {
        return find_hint(f, at, kind);
    }
    while (at < n) {
        if (find_begins(f, at)) {
            at = f->hint <= at ? find_pass(f, at, kind) : at;
            if (at == n || (find_class[p[at]] & first) != 0) {
                return at;
            }
        }
        while (at < n && (find_class[p[at]] & FIND_WORD) != 0) {
            at++;
        }
        if (kind == FIND_SECRET && at < n && find_among(p[at], ":=")) {
            return at;
        }
        at++;
    }
    return n;
}

bool find_text(struct find *f, size_t at, const char *text)
{
    for (size_t i = 0; text[i] != 0; i++) {
        if (find_peek(f, at + i) != (unsigned char)text[i]) {
            return false;
        }
    }
    return true;
}

/* --- addresses --- */

static bool url_ends(int c)
{
    return c <= ' ' || strchr("\"'<>`)]}|", c) != NULL;
}

static bool url_is_allowed(struct slice host, const struct slice *hosts, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct slice own = hosts[i];
        if (slice_starts(own, SLICE("*."))) {
            own = slice_of(own.p + 1, own.n - 1);
            if (host.n > own.n && slice_ieq(slice_of(host.p + host.n - own.n, own.n), own)) {
                return true;
            }
        } else if (slice_ieq(host, own)) {
            return true;
        }
    }
    return false;
}

/* "user@host:80" -> "host"; what browsers read, who take a backslash for a slash. */
static struct slice url_host(struct slice s)
{
    size_t n = 0, at;

    while (n < s.n && strchr("/\\?#", s.p[n]) == NULL) {
        n++;
    }
    s.n = n;
    while ((at = slice_find(s, '@')) < s.n) {
        s = slice_of(s.p + at + 1, s.n - at - 1);
    }
    s.n = slice_find(s, ':');
    return s.n > 0 && s.p[s.n - 1] == '.' ? slice_of(s.p, s.n - 1) : s;
}

static bool url_scheme(struct find *f, size_t at, size_t *ret)
{
    static const char http[] = "http";
    size_t i = 0;

    while (i < 4 && (find_peek(f, at + i) | 0x20) == http[i]) {
        i++;
    }
    if (i < 4) {
        return false;
    }
    i += (find_peek(f, at + i) | 0x20) == 's';
    *ret = at + i + 3;
    return find_text(f, at + i, "://");
}

/* Browsers and Markdown also follow "www.host", "](//host" and `src="//host`. */
static bool url_begins(struct find *f, size_t at, size_t *ret_host)
{
    const char *p = f->text.p + at;

    if (*p == 'w') {
        *ret_host = at;
        return find_text(f, at, "www.") && !find_follows(f, at, FIND_TOKEN | FIND_LOCAL) &&
               (at == 0 || !find_among(p[-1], "/@")) && find_is(f, at + 4, FIND_ALNUM);
    }
    if (*p == '/') {
        *ret_host = at + 2;
        return at > 1 &&
               ((p[-2] == ']' && p[-1] == '(') || (p[-2] == '=' && find_among(p[-1], "\"'"))) &&
               find_text(f, at, "//") && find_is(f, at + 2, FIND_ALNUM);
    }
    return url_scheme(f, at, ret_host);
}

bool find_url(struct find *f, size_t at, const struct slice *hosts, size_t n_hosts)
{
    size_t from, to;

    if (!url_begins(f, at, &from)) {
        return false;
    }
    for (to = from; !url_ends(find_peek(f, to)); to++) {
    }
    while (to > from && strchr(".,;:!?", f->text.p[to - 1]) != NULL) {
        to--;
    }
    return !url_is_allowed(url_host(slice_of(f->text.p + from, to - from)), hosts, n_hosts) &&
           find_hit(f, at, to, "url");
}

/* --- invisible characters --- */

static bool invisible_is(unsigned c)
{
    return (c >= 0x200b && c <= 0x200f) || (c >= 0x202a && c <= 0x202e) ||
           (c >= 0x2060 && c <= 0x2069) || c == 0xfeff || c == 0x180e ||
           (c >= 0xe0000 && c <= 0xe01ef);
}

bool find_invisible(struct find *f, size_t at)
{
    unsigned char lead = (unsigned char)f->text.p[at];
    size_t n = lead >= 0xf0 ? 4 : 3;
    unsigned c = lead & (lead >= 0xf0 ? 7u : 15u);

    if (lead != 0xe1 && lead != 0xe2 && lead != 0xef && lead != 0xf3) {
        return false;
    }
    for (size_t i = 1; i < n; i++) {
        int next = find_peek(f, at + i);
        if (next < 0 || (next & 0xc0) != 0x80) {
            return false;
        }
        c = c << 6 | ((unsigned)next & 63);
    }
    if (c == 0x200c || c == 0x200d) { /* They join letters of some scripts, and emoji. */
        int next = find_peek(f, at + n);
        if (at > 0 && (unsigned char)f->text.p[at - 1] >= 0x80 && next >= 0x80) {
            return false;
        }
    }
    return invisible_is(c) && find_hit(f, at, at + n, "invisible");
}

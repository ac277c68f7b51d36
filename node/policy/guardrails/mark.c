#include "node/policy/guardrails/mark.h"

#include <string.h>

#include "base/crypto.h"

#define PLACEHOLDER_HEX 8

struct slice mark_name(const uint8_t key[32], const char *what, struct slice value,
                       char out[MARK_BYTES_MAX])
{
    static const char digits[] = "0123456789abcdef";
    uint64_t mac = crypto_sip(key, value);
    size_t n = 0;

    out[n++] = '<';
    while (*what != 0 && n < MARK_BYTES_MAX - PLACEHOLDER_HEX - 2) {
        out[n++] = (char)(*what >= 'a' ? *what - 'a' + 'A' : *what);
        what++;
    }
    out[n++] = '_';
    for (int i = 0; i < PLACEHOLDER_HEX; i++, mac >>= 4) {
        out[n++] = digits[mac & 15];
    }
    out[n++] = '>';
    return slice_of(out, n);
}

/* Returns the link that points to @name, or where it would be inserted. */
static struct guard_mark **placeholder_slot(struct guard_mark **at, struct slice name)
{
    for (uint64_t bits = slice_hash(name, 0); *at != NULL && !slice_eq((*at)->name, name);
         bits >>= 1) {
        at = &(*at)->children[bits & 1];
    }
    return at;
}

static struct guard_mark *placeholder_new(struct arena *a, struct slice name, struct slice value)
{
    struct guard_mark *m = arena_alloc(a, sizeof *m);

    *m = (struct guard_mark){.name = arena_slice(a, name), .value = arena_slice(a, value)};
    return m;
}

struct guard_mark *mark_find(const struct guard_case *c, struct slice name)
{
    struct guard_mark *root = c->marks;

    return *placeholder_slot(&root, name);
}

void mark_keep(struct guard_case *c, struct slice name, struct slice value)
{
    struct guard_mark **at = placeholder_slot(&c->marks, name);

    if (*at == NULL) {
        *at = placeholder_new(c->arena, name, value);
    }
}

struct guard_mark *mark_copy(const struct guard_mark *m, struct arena *a)
{
    struct guard_mark *copy = m != NULL ? placeholder_new(a, m->name, m->value) : NULL;

    for (int i = 0; m != NULL && i < 2; i++) {
        copy->children[i] = mark_copy(m->children[i], a);
    }
    return copy;
}

/* The format is the catalog's numbers, then the entries. Each is a length, its numbers and its
 * text. */
#include "node/telemetry/placement/catalog.h"

#include <stdlib.h>

#include "base/check.h"

#define CATALOG_NUMBERS       4
#define CATALOG_ENTRY_NUMBERS 7

void catalog_write(const struct catalog *c, struct buf *out)
{
    const uint64_t v[CATALOG_NUMBERS] = {c->store_id, c->flags, c->fill, c->loose};

    for (size_t i = 0; i < ARRAY_LEN(v); i++) {
        buf_add_u64le(out, v[i]);
    }
    buf_add_slice(out, c->entries);
}

void catalog_write_entry(const struct catalog_entry *e, struct buf *out)
{
    const uint64_t v[CATALOG_ENTRY_NUMBERS] = {e->id,     e->flags,     e->end,      e->rows,
                                               e->purged, e->oldest_us, e->newest_us};

    buf_add_u32le(out, (uint32_t)(sizeof v + e->text.n));
    for (size_t i = 0; i < ARRAY_LEN(v); i++) {
        buf_add_u64le(out, v[i]);
    }
    buf_add_slice(out, e->text);
}

bool catalog_next(struct slice *entries, struct catalog_entry *ret)
{
    uint64_t v[CATALOG_ENTRY_NUMBERS];
    struct slice rest = *entries, one;

    if (row_next(&rest, &one) != 1 || !row_numbers(&one, v, ARRAY_LEN(v))) {
        return false;
    }
    *ret = (struct catalog_entry){v[0], v[1], v[2], v[3], v[4], v[5], v[6], one};
    *entries = rest;
    return true;
}

bool catalog_find(struct slice entries, uint64_t id, uint64_t flag, struct catalog_entry *ret)
{
    struct catalog_entry e;
    bool is_found = false;

    while (catalog_next(&entries, &e)) {
        if (e.id == id && (e.flags & flag) != 0 && (!is_found || e.end > ret->end)) {
            *ret = e;
            is_found = true;
        }
    }
    return is_found;
}

bool catalog_read(struct slice bytes, struct catalog *ret)
{
    uint64_t v[CATALOG_NUMBERS] = {0};
    struct catalog_entry e;

    if (bytes.n > 0 && !row_numbers(&bytes, v, ARRAY_LEN(v))) {
        return false;
    }
    *ret = (struct catalog){v[0], v[1], v[2], v[3], bytes};
    while (catalog_next(&bytes, &e)) {
    }
    return bytes.n == 0;
}

bool catalog_is_better(const struct catalog_entry *a, const struct catalog_entry *b)
{
    if (a->end != b->end) {
        return a->end > b->end;
    }
    return a->purged != b->purged ? a->purged > b->purged : a->rows > b->rows;
}

void catalog_list(struct buf *listings, struct slice entries, size_t node)
{
    struct listing l = {.node = node};

    while (catalog_next(&entries, &l.entry)) {
        buf_add(listings, &l, sizeof l);
    }
}

static int listing_cmp(const void *a, const void *b)
{
    const struct listing *x = a, *y = b;

    if (x->entry.id != y->entry.id) {
        return x->entry.id < y->entry.id ? -1 : 1;
    }
    return (x->node > y->node) - (x->node < y->node);
}

struct listing *catalog_sort(struct buf *listings, size_t *ret_n)
{
    struct listing *v = (struct listing *)(void *)listings->p;

    *ret_n = listings->n / sizeof *v;
    if (*ret_n > 0) {
        qsort(v, *ret_n, sizeof *v, listing_cmp);
    }
    return v;
}

size_t catalog_run(const struct listing *v, size_t n)
{
    size_t run = 1;

    while (run < n && v[run].entry.id == v->entry.id) {
        run++;
    }
    return run;
}

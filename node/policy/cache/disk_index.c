#include "node/policy/cache/disk_index.h"

#include <stdatomic.h>

#include "base/mem.h"

#define INDEX_WAYS     8 /* Entries in a row. */
#define INDEX_ROWS_MIN 512
#define AT_BITS        56
#define UNTIL_BITS     42 /* Enough until the year 2109. */

/* The spare bits of each word hold part of the id, so a torn read is very unlikely to match. */
struct disk_index_entry {
    _Atomic uint64_t at, until;
};
struct disk_index {
    size_t n_rows;
    struct disk_index_entry v[];
};

struct disk_index *disk_index_new(size_t n)
{
    size_t rows = INDEX_ROWS_MIN;
    struct disk_index *p;

    while (rows * INDEX_WAYS < n) {
        rows *= 2;
    }
    /* Untouched pages cost nothing. */
    p = mem_zalloc(sizeof *p + rows * INDEX_WAYS * sizeof *p->v);
    p->n_rows = rows;
    return p;
}

void disk_index_free(struct disk_index *p)
{
    mem_free(p);
}

static struct disk_index_entry *disk_index_row(const struct disk_index *p, struct sip_id id)
{
    return (struct disk_index_entry *)&p->v[(id.v[0] & (p->n_rows - 1)) * INDEX_WAYS];
}

static uint64_t entry_at(const struct disk_index_entry *e)
{
    return atomic_load_explicit(&e->at, memory_order_relaxed);
}

static uint64_t entry_until(const struct disk_index_entry *e)
{
    return atomic_load_explicit(&e->until, memory_order_relaxed);
}

static bool entry_is(const struct disk_index_entry *e, struct sip_id id)
{
    return entry_at(e) >> AT_BITS == id.v[1] >> AT_BITS &&
           entry_until(e) >> UNTIL_BITS == (id.v[1] & ((1ull << (64 - UNTIL_BITS)) - 1));
}

static void entry_set(struct disk_index_entry *e, struct sip_id id, struct disk_location location)
{
    atomic_store_explicit(&e->at, location.at | id.v[1] >> AT_BITS << AT_BITS,
                          memory_order_relaxed);
    atomic_store_explicit(&e->until, (uint64_t)location.until_ms | id.v[1] << UNTIL_BITS,
                          memory_order_relaxed);
}

bool disk_index_find(const struct disk_index *p, struct sip_id id, uint64_t oldest, int64_t now_ms,
                     struct disk_location *ret)
{
    const struct disk_index_entry *row = disk_index_row(p, id);

    for (unsigned i = 0; i < INDEX_WAYS; i++) {
        struct disk_location found = {entry_at(&row[i]) & ((1ull << AT_BITS) - 1),
                                      (int64_t)(entry_until(&row[i]) & ((1ull << UNTIL_BITS) - 1))};
        if (found.at != 0 && entry_is(&row[i], id)) {
            *ret = found;
            return found.at >= oldest && found.until_ms > now_ms;
        }
    }
    return false;
}

void disk_index_set(struct disk_index *p, struct sip_id id, struct disk_location location)
{
    struct disk_index_entry *row = disk_index_row(p, id), *to = row;

    for (unsigned i = 0; i < INDEX_WAYS; i++) {
        if (entry_is(&row[i], id)) {
            to = &row[i];
            break;
        }
        if ((entry_at(&row[i]) & ((1ull << AT_BITS) - 1)) <
            (entry_at(to) & ((1ull << AT_BITS) - 1))) {
            to = &row[i];
        }
    }
    entry_set(to, id, location);
}

void disk_index_forget(struct disk_index *p, struct sip_id id)
{
    struct disk_index_entry *row = disk_index_row(p, id);

    for (unsigned i = 0; i < INDEX_WAYS; i++) {
        if (entry_is(&row[i], id)) {
            atomic_store_explicit(&row[i].at, 0, memory_order_relaxed);
            atomic_store_explicit(&row[i].until, 0, memory_order_relaxed);
        }
    }
}

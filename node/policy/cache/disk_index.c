#include "node/policy/cache/disk_index.h"

#include <stdatomic.h>

#include "base/mem.h"

#define INDEX_WAYS     8 /* Entries in a row. */
#define INDEX_ROWS_MIN 512
#define AT_BITS        56
#define UNTIL_BITS     42 /* Enough until the year 2109. */
#define INDEX_ROWS_MAX ((size_t)INDEX_ROWS_MIN << (64 - UNTIL_BITS))

/* The spare bits of each word hold part of the id, so a torn read is very unlikely to match. */
struct disk_index_entry {
    _Atomic uint64_t at, until;
};
struct disk_index {
    _Atomic size_t n_rows; /* In use. */
    size_t n_rows_max;
    struct disk_index_entry v[];
};

struct disk_index *disk_index_new(size_t n)
{
    size_t rows = INDEX_ROWS_MIN;
    struct disk_index *p;

    while (rows * INDEX_WAYS < n && rows < INDEX_ROWS_MAX) {
        rows *= 2;
    }
    /* Untouched pages cost nothing. */
    p = mem_zalloc(sizeof *p + rows * INDEX_WAYS * sizeof *p->v);
    atomic_init(&p->n_rows, INDEX_ROWS_MIN);
    p->n_rows_max = rows;
    return p;
}

void disk_index_free(struct disk_index *p)
{
    mem_free(p);
}

/* The upper bits of a row's number are among those that its entries store, so rows can be split. */
static struct disk_index_entry *disk_index_row(const struct disk_index *p, struct sip_id id)
{
    const size_t n_rows = atomic_load_explicit(&p->n_rows, memory_order_acquire);
    const size_t no = (id.v[1] * INDEX_ROWS_MIN + id.v[0] % INDEX_ROWS_MIN) & (n_rows - 1);

    return (struct disk_index_entry *)&p->v[no * INDEX_WAYS];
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

static void entry_clear(struct disk_index_entry *e)
{
    atomic_store_explicit(&e->at, 0, memory_order_relaxed);
    atomic_store_explicit(&e->until, 0, memory_order_relaxed);
}

/* Doubles the rows in use. The entries that move are copied before readers look for them there. */
static void disk_index_grow(struct disk_index *p)
{
    const size_t n_rows = atomic_load(&p->n_rows), n = n_rows * INDEX_WAYS;
    const uint64_t moves = (uint64_t)(n_rows / INDEX_ROWS_MIN) << UNTIL_BITS;

    for (size_t i = 0; i < n; i++) {
        if ((entry_until(&p->v[i]) & moves) != 0) {
            atomic_store_explicit(&p->v[n + i].at, entry_at(&p->v[i]), memory_order_relaxed);
            atomic_store_explicit(&p->v[n + i].until, entry_until(&p->v[i]), memory_order_relaxed);
        }
    }
    atomic_store(&p->n_rows, 2 * n_rows);
    for (size_t i = 0; i < n; i++) {
        if ((entry_until(&p->v[i]) & moves) != 0) {
            entry_clear(&p->v[i]);
        }
    }
}

/* Returns the entry of @id, or else the oldest one of its row. A free one counts as the oldest. */
static struct disk_index_entry *disk_index_place(struct disk_index *p, struct sip_id id)
{
    struct disk_index_entry *row = disk_index_row(p, id), *to = row;

    for (unsigned i = 0; i < INDEX_WAYS; i++) {
        if (entry_is(&row[i], id)) {
            return &row[i];
        }
        if ((entry_at(&row[i]) & ((1ull << AT_BITS) - 1)) <
            (entry_at(to) & ((1ull << AT_BITS) - 1))) {
            to = &row[i];
        }
    }
    return to;
}

void disk_index_set(struct disk_index *p, struct sip_id id, struct disk_location location)
{
    struct disk_index_entry *to = disk_index_place(p, id);

    while (entry_at(to) != 0 && !entry_is(to, id) && atomic_load(&p->n_rows) < p->n_rows_max) {
        disk_index_grow(p);
        to = disk_index_place(p, id);
    }
    entry_set(to, id, location);
}

void disk_index_forget(struct disk_index *p, struct sip_id id)
{
    struct disk_index_entry *row = disk_index_row(p, id);

    for (unsigned i = 0; i < INDEX_WAYS; i++) {
        if (entry_is(&row[i], id)) {
            entry_clear(&row[i]);
        }
    }
}

#include "node/policy/cache/places.h"

#include <stdatomic.h>

#include "base/mem.h"

#define PLACES_WAYS     8 /* Of a row. */
#define PLACES_ROWS_MIN 512
#define AT_BITS         56
#define UNTIL_BITS      42 /* Until the year 2109. */

/* Each word has some bits of the id beside what it tells. Two words of different answers are hardly
 * ever taken for one. */
struct places_entry {
    _Atomic uint64_t at, until;
};
struct places {
    size_t n_rows;
    struct places_entry v[];
};

struct places *places_new(size_t n)
{
    size_t rows = PLACES_ROWS_MIN;
    struct places *p;

    while (rows * PLACES_WAYS < n) {
        rows *= 2;
    }
    p = mem_zalloc(sizeof *p + rows * PLACES_WAYS * sizeof *p->v); /* Only what is used is there. */
    p->n_rows = rows;
    return p;
}

void places_free(struct places *p)
{
    mem_free(p);
}

static struct places_entry *places_row(const struct places *p, struct sip_id id)
{
    return (struct places_entry *)&p->v[(id.v[0] & (p->n_rows - 1)) * PLACES_WAYS];
}

static uint64_t entry_at(const struct places_entry *e)
{
    return atomic_load_explicit(&e->at, memory_order_relaxed);
}

static uint64_t entry_until(const struct places_entry *e)
{
    return atomic_load_explicit(&e->until, memory_order_relaxed);
}

static bool entry_is(const struct places_entry *e, struct sip_id id)
{
    return entry_at(e) >> AT_BITS == id.v[1] >> AT_BITS &&
           entry_until(e) >> UNTIL_BITS == (id.v[1] & ((1ull << (64 - UNTIL_BITS)) - 1));
}

static void entry_set(struct places_entry *e, struct sip_id id, struct place place)
{
    atomic_store_explicit(&e->at, place.at | id.v[1] >> AT_BITS << AT_BITS, memory_order_relaxed);
    atomic_store_explicit(&e->until, (uint64_t)place.until_ms | id.v[1] << UNTIL_BITS,
                          memory_order_relaxed);
}

bool places_find(const struct places *p, struct sip_id id, uint64_t oldest, int64_t now_ms,
                 struct place *ret)
{
    const struct places_entry *row = places_row(p, id);

    for (unsigned i = 0; i < PLACES_WAYS; i++) {
        struct place here = {entry_at(&row[i]) & ((1ull << AT_BITS) - 1),
                             (int64_t)(entry_until(&row[i]) & ((1ull << UNTIL_BITS) - 1))};
        if (here.at != 0 && entry_is(&row[i], id)) {
            *ret = here;
            return here.at >= oldest && here.until_ms > now_ms;
        }
    }
    return false;
}

void places_set(struct places *p, struct sip_id id, struct place place)
{
    struct places_entry *row = places_row(p, id), *to = row;

    for (unsigned i = 0; i < PLACES_WAYS; i++) {
        if (entry_is(&row[i], id)) {
            to = &row[i];
            break;
        }
        if ((entry_at(&row[i]) & ((1ull << AT_BITS) - 1)) <
            (entry_at(to) & ((1ull << AT_BITS) - 1))) {
            to = &row[i];
        }
    }
    entry_set(to, id, place);
}

void places_forget(struct places *p, struct sip_id id)
{
    struct places_entry *row = places_row(p, id);

    for (unsigned i = 0; i < PLACES_WAYS; i++) {
        if (entry_is(&row[i], id)) {
            atomic_store_explicit(&row[i].at, 0, memory_order_relaxed);
            atomic_store_explicit(&row[i].until, 0, memory_order_relaxed);
        }
    }
}

/* The table of records, which only grows, and their plain counters. */
#include "node/gov/health/health.h"

#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "node/gov/health/blame.h"
#include "node/gov/health/hints.h"
#include "node/gov/health/placement.h"

#define HEALTH_OWN_US 2000000 /* Others' latency replaces an older one of our own. */
#define HEALTH_DAY_MS 86400000

struct health *health_new(void)
{
    struct health *h = mem_zalloc(sizeof *h);

    static_assert(HEALTH_SLOTS >= 2 * HEALTH_CELLS_MAX, "a search ends");
    h->placements = placements_new();
    h->hints = hints_new();
    h->n_nodes = 1;
    return h;
}

static void health_record_free(struct health_record *r)
{
    if (r != NULL) {
        health_machines_free(r->machines);
        mem_free(r);
    }
}

void health_free(struct health *h)
{
    for (size_t i = 0; i < HEALTH_SLOTS; i++) {
        health_record_free(atomic_load(&h->slots[i]));
    }
    placements_free(h->placements);
    hints_free(h->hints);
    mem_free(h);
}

/* --- finding --- */

static struct health_record *health_make(struct health *h, size_t slot, struct slice cell)
{
    struct health_record *none = NULL, *r;

    if (atomic_fetch_add(&h->n, 1) >= HEALTH_CELLS_MAX) {
        atomic_fetch_sub(&h->n, 1);
        return NULL;
    }
    r = mem_zalloc(sizeof *r);
    r->machines = health_machines_new();
    memcpy(r->name, cell.p, cell.n);
    r->name_n = cell.n;
    if (atomic_compare_exchange_strong(&h->slots[slot], &none, r)) {
        return r;
    }
    health_record_free(r); /* Another thread was first; perhaps with the same. */
    atomic_fetch_sub(&h->n, 1);
    return health_find_cell(h, cell, true);
}

struct health_record *health_find_cell(struct health *h, struct slice cell, bool make)
{
    size_t at = slice_hash(cell, 0) % HEALTH_SLOTS;
    struct health_record *r;

    while ((r = atomic_load_explicit(&h->slots[at], memory_order_acquire)) != NULL) {
        if (slice_eq(slice_of(r->name, r->name_n), cell)) {
            return r;
        }
        at = (at + 1) % HEALTH_SLOTS;
    }
    return make ? health_make(h, at, cell) : NULL;
}

struct health_record *health_find_variant(struct health *h, struct slice provider,
                                          struct slice model, struct slice variant, bool make)
{
    char cell[NAME_BYTES_MAX];
    size_t n = provider.n + 1 + model.n + variant.n;

    if (n > sizeof cell || (!make && atomic_load_explicit(&h->n, memory_order_relaxed) == 0)) {
        return NULL;
    }
    memcpy(cell, provider.p, provider.n);
    cell[provider.n] = '/';
    memcpy(cell + provider.n + 1, model.p, model.n);
    if (variant.n > 0) {
        memcpy(cell + n - variant.n, variant.p, variant.n);
    }
    return health_find_cell(h, slice_of(cell, n), make);
}

struct health_record *health_find(struct health *h, struct slice provider, struct slice model,
                                  bool make)
{
    return health_find_variant(h, provider, model, SLICE(""), make);
}

bool health_has_room(const struct health *h)
{
    return atomic_load_explicit(&h->n, memory_order_relaxed) < HEALTH_UNNAMED_MAX;
}

struct health_record *health_next(struct health *h, size_t *cursor)
{
    struct health_record *r = NULL;

    while (r == NULL && *cursor < HEALTH_SLOTS) {
        r = atomic_load_explicit(&h->slots[(*cursor)++], memory_order_acquire);
    }
    return r;
}

/* --- counting --- */

void health_forget(struct health_record *r)
{
    _Atomic uint32_t *const counts[] = {&r->good,     &r->bad,      &r->first_us,
                                        &r->token_us, &r->all_good, &r->all_bad};
    _Atomic uint64_t *const times[] = {&r->answered_us,   &r->served_us,    &r->other_served_us,
                                       &r->all_good_us,   &r->heard_us,     &r->check.offer_us,
                                       &r->check.ours_us, &r->check.down_us};

    for (size_t i = 0; i < ARRAY_LEN(counts); i++) {
        atomic_store(counts[i], 0);
    }
    for (size_t i = 0; i < ARRAY_LEN(times); i++) {
        atomic_store(times[i], 0);
    }
    for (size_t i = 0; i < HEALTH_CLASSES; i++) {
        usual_forget(&r->usual_first[i]);
    }
    usual_forget(&r->usual_gap);
    usual_forget(&r->usual_probe);
    atomic_store(&r->unpriced, false);
    atomic_store(&r->check.verdict, HEALTH_UNCHECKED);
    r->is_logged = false;
    health_machines_forget(r);
}

void health_divert(struct health_record *from, struct health_record *to, uint64_t now_us)
{
    if (atomic_load(&from->diverted_us) == 0) {
        atomic_store(&from->diverted_us, now_us);
    }
    for (size_t i = 0; i < INCIDENT_DESTINATIONS_MAX; i++) {
        struct health_record *was = NULL;

        if (atomic_compare_exchange_strong(&from->diverted[i].to, &was, to) || was == to) {
            atomic_fetch_add(&from->diverted[i].n, 1);
            return;
        }
    }
}

/* Each new one counts a quarter. Two at once: one of them is forgotten. */
static void health_blend(_Atomic uint32_t *at, uint64_t now)
{
    uint32_t was = atomic_load_explicit(at, memory_order_relaxed);
    uint32_t is = now < UINT32_MAX ? (uint32_t)now : UINT32_MAX;

    is = was == 0 ? is : (uint32_t)(((uint64_t)was * 3 + is) / 4);
    atomic_store_explicit(at, is > 0 ? is : 1, memory_order_relaxed);
}

void health_quick(struct health_record *r, uint64_t first_us, uint64_t us, uint64_t tokens,
                  uint64_t now_us)
{
    if (first_us > 0) {
        health_blend(&r->first_us, first_us);
        atomic_store_explicit(&r->heard_us, now_us, memory_order_relaxed);
    }
    if (tokens > 0) {
        health_blend(&r->token_us, us / tokens);
    }
}

void health_quick_elsewhere(struct health_record *r, uint32_t first_us, uint32_t token_us,
                            uint64_t now_us)
{
    if (atomic_load(&r->heard_us) + HEALTH_OWN_US < now_us) {
        atomic_store(&r->first_us, first_us);
    } else {
        health_blend(&r->first_us, first_us);
    }
    if (token_us > 0) {
        health_blend(&r->token_us, token_us);
    }
}

bool health_is_serving(const struct health_record *r, uint64_t now_us)
{
    const uint64_t served_us = atomic_load(&r->served_us);

    return (served_us != 0 && now_us < served_us + HEALTH_SERVING_US) ||
           health_sums(r, now_us).good > 0;
}

struct health_sums health_sums(const struct health_record *r, uint64_t now_us)
{
    if (now_us > atomic_load(&r->all_us) + HEALTH_WINDOW_S * 1000000ull) {
        return (struct health_sums){0};
    }
    return (struct health_sums){atomic_load(&r->all_good), atomic_load(&r->all_bad)};
}

void health_count_probe(struct health_record *r, int64_t wall_ms, int64_t pusd)
{
    if (atomic_exchange(&r->probe_day, wall_ms / HEALTH_DAY_MS) != wall_ms / HEALTH_DAY_MS) {
        atomic_store(&r->probe_pusd, 0);
    }
    atomic_fetch_add(&r->probe_pusd, pusd);
}

int64_t health_probe_spend(struct health *h, struct slice provider, int64_t wall_ms)
{
    const struct health_record *r;
    int64_t pusd = 0;

    for (size_t i = 0; (r = health_next(h, &i)) != NULL;) {
        if (atomic_load(&r->probe_day) == wall_ms / HEALTH_DAY_MS &&
            slice_eq(breaker_provider(slice_of(r->name, r->name_n)), provider)) {
            pusd += atomic_load(&r->probe_pusd);
        }
    }
    return pusd;
}

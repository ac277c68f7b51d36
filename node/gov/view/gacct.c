#include "node/gov/view/gacct.h"

#include "base/capacity/memory_count.h"
#include "base/check.h"
#include "base/mem.h"

#define NEED_LOW_BITS 40

struct gacct *gacct_new(uint64_t id, enum unit unit)
{
    struct gacct *a = memory_count_in(METRIC_memory_leases_bytes, mem_zalloc(sizeof *a));

    a->id = id;
    a->unit = unit;
    atomic_store(&a->refs, 1);
    list_init(&a->slots);
    list_init(&a->active);
    list_init(&a->wanted);
    return a;
}

struct gacct *gacct_ref(struct gacct *a)
{
    atomic_fetch_add_explicit(&a->refs, 1, memory_order_relaxed);
    return a;
}

void gacct_unref(struct gacct *a)
{
    if (a != NULL && atomic_fetch_sub_explicit(&a->refs, 1, memory_order_acq_rel) == 1) {
        ASSERT(list_empty(&a->slots));
        mem_free(memory_count_out(METRIC_memory_leases_bytes, a));
    }
}

void gacct_stray_add(struct gacct *a, int64_t cost, bool is_bound)
{
    if (is_bound) { /* First: whoever sees the cost sees that. */
        gacct_add_sat(&a->stray_unsure, cost);
    }
    gacct_add_sat(&a->stray, cost);
}

int64_t gacct_stray_take(struct gacct *a, int64_t *ret_unsure)
{
    int64_t cost = atomic_exchange_explicit(&a->stray, 0, memory_order_acq_rel);

    *ret_unsure =
        cost > 0 ? atomic_exchange_explicit(&a->stray_unsure, 0, memory_order_relaxed) : 0;
    return cost;
}

void gacct_raise_add(struct gacct *a, int64_t more)
{
    atomic_store_explicit(&a->raise_one, more, memory_order_relaxed);
    gacct_add_sat(&a->raises, more);
}

int64_t gacct_raise_take(struct gacct *a)
{
    return atomic_exchange_explicit(&a->raises, 0, memory_order_acq_rel);
}

void gacct_need_add(struct gacct *a, int64_t w)
{
    atomic_fetch_add_explicit(&a->need_low, w & (((int64_t)1 << NEED_LOW_BITS) - 1),
                              memory_order_relaxed);
    atomic_fetch_add_explicit(&a->need_high, w >> NEED_LOW_BITS, memory_order_relaxed);
}

void gacct_need_seen(struct gacct *a, int64_t w)
{
    int64_t was = atomic_load_explicit(&a->need_least, memory_order_relaxed);

    while ((was == 0 || w < was) &&
           !atomic_compare_exchange_weak_explicit(&a->need_least, &was, w, memory_order_relaxed,
                                                  memory_order_relaxed)) {
    }
}

void gacct_need_sub(struct gacct *a, int64_t w)
{
    atomic_fetch_sub_explicit(&a->need_low, w & (((int64_t)1 << NEED_LOW_BITS) - 1),
                              memory_order_relaxed);
    atomic_fetch_sub_explicit(&a->need_high, w >> NEED_LOW_BITS, memory_order_relaxed);
}

i128 gacct_need(const struct gacct *a)
{
    i128 low = atomic_load_explicit(&a->need_low, memory_order_relaxed);
    i128 high = atomic_load_explicit(&a->need_high, memory_order_relaxed);

    return i128_max(0, low + high * ((i128)1 << NEED_LOW_BITS));
}

i128 gacct_need_one(const struct gacct *a)
{
    int64_t n = (int64_t)atomic_load_explicit(&a->waiters, memory_order_relaxed) -
                (int64_t)atomic_load_explicit(&a->ticketed, memory_order_relaxed);

    return n > 1 ? (gacct_need(a) + n - 1) / n : gacct_need(a);
}

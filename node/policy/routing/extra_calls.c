#include "node/policy/routing/extra_calls.h"

#include <stdatomic.h>

/* A retry's own call earns one part back. */
static const struct {
    int price, first, most;
} extra_terms[] = {
    [EXTRA_MOVE] = {10, 20, 20}, [EXTRA_RETRY] = {11, 20, 20}, [EXTRA_RACE] = {100, 1, 10}};

int extra_left(struct extra_allowance a)
{
    const int price = extra_terms[a.kind].price;

    return (atomic_load(a.gained) + extra_terms[a.kind].first * price) / price;
}

/* A full allowance is only read, so healthy traffic shares no cache line that is written. */
static void extra_change(struct extra_allowance a, int parts)
{
    const int most =
        (extra_terms[a.kind].most - extra_terms[a.kind].first) * extra_terms[a.kind].price;
    int was = atomic_load_explicit(a.gained, memory_order_relaxed);

    while ((was < most || parts < 0) &&
           !atomic_compare_exchange_weak(a.gained, &was, was + parts < most ? was + parts : most)) {
    }
}

void extra_add(struct extra_allowance a, int n_calls)
{
    extra_change(a, n_calls * extra_terms[a.kind].price);
}

void extra_earn(struct extra_allowance a)
{
    extra_change(a, 1);
}

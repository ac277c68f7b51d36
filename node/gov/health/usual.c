#include "node/gov/health/usual.h"

#include "base/money.h"

#define USUAL_LEAST_US      2000000   /* No shorter wait is late, or early. */
#define USUAL_COLD_US       240000000 /* These two apply without a value. */
#define USUAL_COLD_EARLY_US 10000000

#define USUAL_LAG 4 /* Many calls can wait at once, so a full list is not sorted for each. */
#define USUAL_TOP (USUAL_VALUES / 5) /* The percentiles are among the largest fifth. */

/* Returns the place of a percentile of @n values, counted from the largest. */
static unsigned usual_rank(unsigned n, unsigned percent)
{
    return n - 1 - n * percent / 100;
}

static void usual_sort(struct usual *u, unsigned n)
{
    const unsigned last = usual_rank(n, 80);
    uint32_t top[USUAL_TOP + 1] = {0};

    for (unsigned i = 0; i < n; i++) {
        const uint32_t ms = atomic_load_explicit(&u->ms[i], memory_order_relaxed);
        unsigned at = last + 1;

        for (; at > 0 && top[at - 1] < ms; at--) {
            top[at] = top[at - 1];
        }
        top[at] = ms;
    }
    atomic_store(&u->p80_ms, top[last]);
    atomic_store(&u->p95_ms, top[usual_rank(n, 95)]);
    atomic_store(&u->p99_ms, top[usual_rank(n, 99)]);
}

struct usual_times usual_own_times(struct usual *u)
{
    const uint64_t n_added = atomic_load(&u->n_added), n_new = n_added - atomic_load(&u->n_sorted);
    const unsigned n = n_added < USUAL_VALUES ? (unsigned)n_added : USUAL_VALUES;

    if (n == 0) {
        return (struct usual_times){0};
    }
    if (n_new >= (n_added > USUAL_VALUES ? USUAL_LAG : 1)) {
        usual_sort(u, n);
        atomic_store(&u->n_sorted, n_added);
    }
    return (struct usual_times){atomic_load(&u->p80_ms) * 1000ull,
                                atomic_load(&u->p95_ms) * 1000ull,
                                atomic_load(&u->p99_ms) * 1000ull, n};
}

static struct usual_times usual_heard(const struct usual *u)
{
    const uint64_t p99_us = atomic_load(&u->heard_p99_ms) * 1000ull;

    return (struct usual_times){atomic_load(&u->heard_p80_ms) * 1000ull, p99_us, p99_us,
                                atomic_load(&u->heard_n)};
}

/* The tail of the whole is no longer than the longer of the two. */
static struct usual_times usual_merge(struct usual_times a, struct usual_times b)
{
    if (a.n == 0 || b.n == 0) {
        return b.n == 0 ? a : b;
    }
    return (struct usual_times){(a.p80_us * a.n + b.p80_us * b.n) / (a.n + b.n),
                                MAX(a.p95_us, b.p95_us), MAX(a.p99_us, b.p99_us),
                                MIN(a.n + b.n, USUAL_VALUES)};
}

struct usual_times usual_times(struct usual *u)
{
    const struct usual_times own = usual_own_times(u);

    return own.n < USUAL_FEW ? usual_merge(own, usual_heard(u)) : own;
}

void usual_hear(struct usual *u, struct usual_times t, bool is_first)
{
    const struct usual_times all = is_first ? t : usual_merge(usual_heard(u), t);

    atomic_store(&u->heard_p80_ms, (uint32_t)(all.p80_us / 1000));
    atomic_store(&u->heard_p99_ms, (uint32_t)(all.p99_us / 1000));
    atomic_store(&u->heard_n, all.n);
}

/* The first answers are the quick ones, so with few of them the margin grows in proportion. */
uint64_t usual_late_us(struct usual_times t)
{
    const uint64_t us = 2 * t.p99_us;

    if (t.n == 0) {
        return USUAL_COLD_US;
    }
    return (uint64_t)i128_max(i128_max(us, USUAL_LEAST_US),
                              i128_min(us * USUAL_FEW / t.n, USUAL_COLD_US));
}

uint64_t usual_early_us(struct usual_times t)
{
    return t.n > 0 ? (uint64_t)i128_max(t.p80_us, USUAL_LEAST_US) : USUAL_COLD_EARLY_US;
}

void usual_forget(struct usual *u)
{
    atomic_store(&u->n_added, 0);
    atomic_store(&u->n_sorted, 0);
    atomic_store(&u->heard_n, 0);
}

/* The last 100 values of a duration. Writers that collide lose a value. While they are few, those
 * of other nodes count too (usual_share.h). Thread: any. */
#ifndef NODE_GOV_HEALTH_USUAL_H_
#define NODE_GOV_HEALTH_USUAL_H_

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define USUAL_VALUES 100
#define USUAL_FEW    20 /* Fewer say little about the slowest calls. */

struct usual { /* Initially zero. */
    _Atomic uint64_t n_added, n_sorted;
    _Atomic uint32_t p80_ms, p95_ms, p99_ms;              /* Of the first @n_sorted. */
    _Atomic uint32_t heard_n, heard_p80_ms, heard_p99_ms; /* Of the other nodes together. */
    _Atomic uint32_t ms[USUAL_VALUES];
};
struct usual_times { /* All are 0 without a value. */
    uint64_t p80_us, p95_us, p99_us;
    unsigned n;
};

static inline void usual_add(struct usual *u, uint64_t us)
{
    const uint64_t n = atomic_load_explicit(&u->n_added, memory_order_relaxed);

    atomic_store_explicit(&u->ms[n % USUAL_VALUES], (uint32_t)(us / 1000) + 1,
                          memory_order_relaxed);
    atomic_store_explicit(&u->n_added, n + 1, memory_order_relaxed);
}
struct usual_times usual_times(struct usual *u);
struct usual_times usual_own_times(struct usual *u);
/* Another node has had @t. With @is_first, that replaces what was heard before. */
void usual_hear(struct usual *u, struct usual_times t, bool is_first);
/* Returns @us, a percentile of @n values, with a margin for how few they are. */
static inline uint64_t usual_bound_us(uint64_t us, unsigned n)
{
    return n > 0 ? us + us * 4 / n : 0;
}
/* The one meaning of "late": twice the p99, with a margin while the values are few. */
uint64_t usual_late_us(struct usual_times t);
/* What takes longer is merely slower than most, which matters once there is other evidence. */
uint64_t usual_early_us(struct usual_times t);
void usual_forget(struct usual *u);

#endif /* NODE_GOV_HEALTH_USUAL_H_ */

/* The load: 100 streams a second on three nodes under the last 100 USD of a budget.
 * What each costs is drawn once a seed, so that every policy is asked the same. Money in
 * pico-dollars, time in microseconds. */
#ifndef TESTS_LAST100_LOAD_H_
#define TESTS_LAST100_LOAD_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LOAD_NODES    3
#define LOAD_USD      1000000000000ll
#define LOAD_LIMIT    (100 * LOAD_USD)
#define LOAD_SECONDS  120
#define LOAD_RATE     100 /* A second, on all nodes. */
#define LOAD_S        1000000ull
#define LOAD_PARK_US  1500000ull
#define LOAD_IN       3000000ll  /* 3 USD per million tokens. */
#define LOAD_OUT      15000000ll /* 15. */
#define LOAD_TOKENS_S 60
#define LOAD_FIRST_US 500000ull /* To the first token. */
#define LOAD_AHEAD    256       /* Tokens that a metered stream holds ahead. */
#define LOAD_METER_US 200000ull /* How often it looks. */

struct load_ask {
    uint64_t at_us, takes_us;
    unsigned node;
    int64_t prompt, prompt_bound; /* Cost, and at most. */
    int64_t out, out_max;         /* Tokens. */
};
struct load {
    struct load_ask *asks;
    size_t n;
    double mean_bound, mean_cost, mean_s;
};

void load_init(struct load *l, uint64_t seed);
void load_deinit(struct load *l);
static inline int64_t load_bound(const struct load_ask *a)
{
    return a->prompt_bound + a->out_max * LOAD_OUT;
}
static inline int64_t load_cost(const struct load_ask *a)
{
    return a->prompt + a->out * LOAD_OUT;
}
/* Tokens out @us after it has begun. */
int64_t load_seen(const struct load_ask *a, uint64_t us);
/* What a metered stream should hold in tokens when it has seen that many and holds @held. */
int64_t load_meter(const struct load_ask *a, int64_t seen, int64_t held);

struct load_result {
    int64_t spent;   /* In the end, as the provider bills. */
    int64_t unspent; /* At the first rejection; what is in flight is not spent. -1: none. */
    uint64_t n_refused, n_cut;
    double trips; /* Round trips to a store or leader per request that it waits for. */
    double ops;   /* Of leases in the log, per request. */
};

#endif /* TESTS_LAST100_LOAD_H_ */

#include "base/backoff.h"

#include <stddef.h>

#include "base/check.h"

uint64_t backoff_ms(const struct backoff *b, uint64_t retries, struct rng *rng)
{
    uint64_t ms = b->first_ms, spread_ms;
    struct rng own;

    ASSERT(ms > 0);
    for (; retries > 0 && ms < b->max_ms; retries--) {
        ms *= 2;
    }
    ms = ms < b->max_ms ? ms : b->max_ms;
    spread_ms = ms * b->jitter_percent / 100;
    if (spread_ms == 0) {
        return ms;
    }
    if (rng == NULL) {
        rng_init_system(&own);
        rng = &own;
    }
    return ms + rng_below(rng, spread_ms);
}

/* Exponential backoff with jitter. */
#ifndef BASE_BACKOFF_H_
#define BASE_BACKOFF_H_

#include "base/rng.h"

/* Enough to keep nodes that fail together from retrying together. */
#define BACKOFF_JITTER_PERCENT 25

struct backoff {
    uint64_t first_ms, max_ms; /* The delay doubles from the one up to the other. */
    unsigned jitter_percent;   /* A random share of the delay, below this, is added to it. */
};

/* Returns the delay before a retry that follows @retries earlier ones. Code that must be
 * deterministic passes its own @rng or has no jitter; with NULL the system provides the jitter. */
uint64_t backoff_ms(const struct backoff *b, uint64_t retries, struct rng *rng);

#endif /* BASE_BACKOFF_H_ */

/* The tokens that an attempt takes from rate limits: its worst case for an exact rate, and its
 * likely use for a rate with `estimate_tokens`. Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_MONEY_RATE_BOUND_H_
#define NODE_PIPELINE_ATTEMPT_MONEY_RATE_BOUND_H_

#include "node/pipeline/attempt/attempt.h"

/* Fills *@ret with the worst case, and sets a->permits.estimate. Returns false if it must wait for
 * a tighter bound on the prompt; the current step is then run again. */
bool rate_bound(struct attempt *a, struct bound *ret);
/* Raises the estimate to what has been seen of a response that did not report its usage. */
void rate_bound_observe(struct attempt *a);
/* Returns the sentence that says what would make a request fit that is too large for a rate. */
const char *rate_bound_advice(const struct attempt *a, const struct permit_refusal *why);
/* Returns admission_rate_output() for the provider's token rates. */
int64_t rate_bound_added_output(const struct attempt *a);

#endif /* NODE_PIPELINE_ATTEMPT_MONEY_RATE_BOUND_H_ */

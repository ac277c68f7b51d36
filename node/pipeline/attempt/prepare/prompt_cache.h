/* Decides which cache marks and which cache key the gateway adds to a request, and which service
 * tiers a translation may ask for. docs/guides/prompt-caching.md has the rules. Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_PREPARE_PROMPT_CACHE_H_
#define NODE_PIPELINE_ATTEMPT_PREPARE_PROMPT_CACHE_H_

#include "node/pipeline/attempt/attempt.h"

/* Completes @to, which comes from attempt_describe_target(), from the client's request. */
void attempt_plan_billing(struct attempt *a, struct translate_target *to);

/* These are rules of fitting.c, and may run on a borrowed thread. */

/* Gives the client's marks the form that a reseller's Responses API obeys. */
enum step_result attempt_convert_marks(struct attempt *a, const struct translate_target *to);
/* Applies the plan to a request in the provider's own API, whether or not it was repaired. */
enum step_result attempt_add_marks(struct attempt *a, const struct translate_target *to);

#endif /* NODE_PIPELINE_ATTEMPT_PREPARE_PROMPT_CACHE_H_ */

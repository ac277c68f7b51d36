/* Rate limits of an attempt. Permits are taken before any budget is reserved, and every attempt
 * counts, so a retry counts again. The state is attempt->permits. Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_RATE_LIMIT_H_
#define NODE_PIPELINE_ATTEMPT_RATE_LIMIT_H_

#include "node/gov/permit/permit_hold.h"
#include "node/pipeline/request/step.h"

extern const struct attempt_step attempt_limits_step;

/* Sets call->last_error for a limit that has been reached. */
void attempt_limits_refuse(struct attempt *a, const struct permit_refusal *why);
/* Learns the provider's own limits from the headers of a successful response. */
void attempt_limits_learn(struct attempt *a);

#endif /* NODE_PIPELINE_ATTEMPT_RATE_LIMIT_H_ */

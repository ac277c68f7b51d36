/* Keeps an output limit that the client did not set from failing its request. A budget, a key or a
 * translation adds such a limit. If the target refuses it, the request is sent again with a lower
 * one, and the node remembers the target's sizes for a while.
 * Thread: worker, except added_limit_fit(). */
#ifndef NODE_PIPELINE_ATTEMPT_MONEY_ADDED_LIMIT_H_
#define NODE_PIPELINE_ATTEMPT_MONEY_ADDED_LIMIT_H_

#include "node/pipeline/attempt/attempt.h"

/* A limit of the model's own needs no field, which some APIs do not have. */
static inline bool added_limit_is_optional(const struct attempt *a)
{
    return a->call->operation != NULL && a->api->write_body != NULL;
}

/* Lowers the limit to what the target's refusals have shown. The bound is computed afterwards. */
void added_limit_fit(struct attempt *a);
/* Reports the limit, if there is one, when the attempt has been admitted. */
void added_limit_report(struct attempt *a);
/* After an error: lowers the limit and returns true, if that may help. The caller then sends the
 * request again, or passes a->translation.plan on to a new attempt. */
bool added_limit_lower(struct attempt *a);
/* The target has served the request. */
void added_limit_learn(const struct attempt *a);

#endif /* NODE_PIPELINE_ATTEMPT_MONEY_ADDED_LIMIT_H_ */

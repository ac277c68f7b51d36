/* Retries the target that has failed last, when no better one remains. Each target has a retry
 * budget on the node, so that retries cannot multiply the load of an outage. Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_FAILOVER_RETRY_H_
#define NODE_PIPELINE_ATTEMPT_FAILOVER_RETRY_H_

#include "node/pipeline/attempt/attempt.h"

#define RETRY_COST  10 /* This many requests pay for one retry. */
#define RETRY_BURST 20 /* This many retries can be made before any is paid for. */

/* A request is about to be sent to @c, which adds to its retry budget. */
void retry_earn(const struct candidate *c);
/* Notes and returns whether the target of @a, which has been called and failed, may be retried. */
bool retry_consider(struct attempt *a);
/* Whether the request has moved on from a target that retry_start() would call again. */
bool retry_is_for_earlier(const struct call *call);
/* Whether it has also outlasted the delay that this target's provider named. */
bool retry_is_due(const struct call *call);
/* Returns that target if it is due and the request has a try left, and otherwise NULL. */
const struct candidate *retry_overdue(const struct call *call);
/* Notes that @c is to be called again, without a delay or the retry budget. */
void retry_at_once(struct call *call, const struct candidate *c);
/* If it returns true, the failover step runs again after a delay, with that target. */
bool retry_start(struct call *call);
/* The same, but only if the target works, and has asked for a short pause. */
bool retry_outwaits(struct call *call);

#endif /* NODE_PIPELINE_ATTEMPT_FAILOVER_RETRY_H_ */

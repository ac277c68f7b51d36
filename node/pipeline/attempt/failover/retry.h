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
/* Returns the target of @retry, which may be NULL, if the request has since moved on to another,
 * has a try left, and has outlasted the delay that the provider named. Otherwise returns NULL. */
const struct candidate *retry_overdue(const struct call *call, const struct retry *retry);
/* Notes that @c is to be called again, without a delay or the retry budget. */
void retry_at_once(struct call *call, const struct candidate *c);
/* If it returns true, the failover step runs again after a delay, with that target. */
bool retry_start(struct call *call);
/* The same, but only if the target works, and has asked for a short pause. */
bool retry_outwaits(struct call *call);

#endif /* NODE_PIPELINE_ATTEMPT_FAILOVER_RETRY_H_ */

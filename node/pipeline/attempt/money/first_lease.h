/* The step `each` of a model call. A new user's first leases and permits are granted before the
 * call is routed and translated, so that it waits for one commit only. Their size is an estimate of
 * the first attempt's bound. Nothing rests on that: a request that needs more asks for it like any
 * other, and an excess is returned. Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_MONEY_FIRST_LEASE_H_
#define NODE_PIPELINE_ATTEMPT_MONEY_FIRST_LEASE_H_

#include "node/pipeline/request/req.h"

extern const struct req_step first_lease_step;

#endif /* NODE_PIPELINE_ATTEMPT_MONEY_FIRST_LEASE_H_ */

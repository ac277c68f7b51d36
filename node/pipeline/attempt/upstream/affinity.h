/* The attempt's part of affinity: which credential holds a conversation's prompt cache, and where
 * the conversation has been served. node/policy/routing/route_affinity.c chooses the target.
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_UPSTREAM_AFFINITY_H_
#define NODE_PIPELINE_ATTEMPT_UPSTREAM_AFFINITY_H_

#include "node/pipeline/attempt/attempt.h"

/* Returns the position of the best credential for the conversation among those whose bits are not
 * in @excluded. Returns -1 if there is none, or if the request has no affinity. */
int attempt_affinity_credential(struct attempt *a, uint32_t excluded);
/* The provider has accepted the request. The call must still exist. */
void attempt_affinity_remember(struct attempt *a);

#endif /* NODE_PIPELINE_ATTEMPT_UPSTREAM_AFFINITY_H_ */

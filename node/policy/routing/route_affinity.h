/* What routing learns from the outcome of a request. Thread: worker. */
#ifndef NODE_POLICY_ROUTING_ROUTE_AFFINITY_H_
#define NODE_POLICY_ROUTING_ROUTE_AFFINITY_H_

#include "node/policy/routing/route.h"

/* Notes that @c, a candidate of @p, has accepted a request of @bytes. Returns true if there is news
 * for the other nodes. */
bool route_remember(const struct route_plan *p, const struct candidate *c, struct health *h,
                    uint64_t bytes, uint64_t now_ms);

#endif /* NODE_POLICY_ROUTING_ROUTE_AFFINITY_H_ */

#ifndef NODE_POLICY_ROUTING_ROUTE_I_H_
#define NODE_POLICY_ROUTING_ROUTE_I_H_

#include "node/policy/routing/route.h"

struct route_walk {
    const struct route_ask *q;
    struct route_plan *plan;
    const struct spec_labels *wanted[3]; /* Of the key, its team and the request. */
    size_t n_wanted;
    uint64_t output; /* Tokens that the answer may have; 0: not looked up yet. */
    uint64_t prefix; /* Of how the prompt begins; 0: likewise. */
};

/* route_order.c: the targets of @r, not its fallbacks, as its strategy says. */
void route_order(struct route_walk *w, const struct view_route *r,
                 uint8_t order[ROUTE_TARGETS_MAX]);
/* Why it stands where it does. */
const char *route_order_name(struct route_walk *w, const struct view_route *r);

/* route_when.c: the first line of `when` that does not hold; NULL: it is for this request. */
const char *route_when(const struct route_ask *q, const struct view_target *t);
/* The first label that is required and lacking; "" none. */
struct slice route_lacks(const struct route_walk *w, const struct view_provider *p,
                         const struct spec_target *t);

#endif /* NODE_POLICY_ROUTING_ROUTE_I_H_ */

#ifndef NODE_POLICY_ROUTING_ROUTE_I_H_
#define NODE_POLICY_ROUTING_ROUTE_I_H_

#include "node/gov/health/placement.h"
#include "node/policy/routing/route.h"

struct route_walk {
    const struct route_request *q;
    struct route_plan *plan;
    const struct spec_labels *wanted[4]; /* Those of the key and its team, `quoted` and `wants`. */
    size_t n_wanted;
    const struct route_chain *outer; /* The routes that lead to the one being walked. */
    struct arena *arena;
    uint16_t group; /* The group and the retries of the candidates being added. */
    uint8_t retries;
    uint64_t output;            /* Expected output tokens; 0 until looked up. */
    struct placement placement; /* See route_placement(). */
    bool is_following;          /* route_follow() has run. */
    uint64_t followed; /* Then the key of the conversation, or 0 if it has none of its own. */
};

/* Orders the targets of @r, without its fallbacks, by its strategy. */
void route_order(struct route_walk *w, const struct view_route *r,
                 uint8_t order[ROUTE_TARGETS_MAX]);
/* Describes that strategy, such as "by weight". */
const char *route_order_name(struct route_walk *w, const struct view_route *r);
/* Takes the place of both for the strategy `quality`. Returns why the first target is first. */
const char *route_quality_order(struct route_walk *w, const struct view_route *r,
                                uint8_t order[ROUTE_TARGETS_MAX]);

struct health *route_health_of(const struct route_request *q);
/* Returns NULL if nothing is known of @c. */
struct health_record *route_record(struct health *h, const struct candidate *c);

/* Identifies the conversation, and returns where it was last served, if that is remembered. */
const struct placement *route_placement(struct route_walk *w);
/* Does the same for a conversation of any size, and has its target remembered. Returns the place
 * where it was last served, or 0 if it is new or that is not known. */
uint64_t route_follow(struct route_walk *w);
/* After route_placement() has found a key: marks the conversation's home in the finished plan, and
 * puts it first unless it is overloaded. */
void route_find_home(struct route_walk *w);

/* Returns the first `when` condition that the request fails, or NULL if the target applies. */
const char *route_when(const struct route_request *q, const struct view_target *t);
/* Returns the first required label that the target lacks, or "". */
struct slice route_missing_label(const struct route_walk *w, const struct view_provider *p,
                                 const struct spec_target *t);

#endif /* NODE_POLICY_ROUTING_ROUTE_I_H_ */

/* Routes of a state, and what a request makes of them. */
#ifndef TESTS_UNIT_NODE_ROUTE_WAYS_H_
#define TESTS_UNIT_NODE_ROUTE_WAYS_H_

#include "node/policy/routing/route.h"
#include "tests/unit/raft_state/kit.h"

#define WAYS_KEY "k0000000001"

struct ways {
    struct kit kit;
    struct view_builder *builder;
    struct view *view;
    struct health *health;
    struct arena arena;
    struct rng rng;
    /* The next request. */
    struct chat_facts chat;
    struct view_facts facts;
    struct route_ask ask;
    struct route_plan plan;
};

/* Three providers a, b and c with models m of prices 1, 2 and 3; a team t with the key k. */
void ways_init(struct ways *w, uint64_t seed);
void ways_deinit(struct ways *w);
void ways_put(struct ways *w, enum kind k, const char *name, const char *spec);
/* A route with the member @how to @n providers of its own. The price, latency and open requests of
 * each grow with its value; with @weighs that is its weight, too. */
void ways_put_many(struct ways *w, const char *name, const char *how, const int *values, int n,
                   bool weighs);
/* Plans a request to @model: the providers' names in order, "ab"; "" nobody. */
const char *ways_ask(struct ways *w, const char *model);
struct health_record *ways_record(struct ways *w, const char *provider);

#endif /* TESTS_UNIT_NODE_ROUTE_WAYS_H_ */

/* From a model's name to candidates: `provider/model`, or a route, whose targets may be routes
 * again. The order is decided once per request; the pipeline goes down the list.
 *
 *   route.c         down the tree: who may answer, in which order
 *   route_order.c   the strategies
 *   route_when.c    whom a target is for, and what is required of it
 *   route_health.c  who answers comes first
 *   route_tell.c    the same decision in words, for who asks
 *   checker.c       active health checks
 *
 * Pure but for the dice it is given. Thread: worker. */
#ifndef NODE_POLICY_ROUTING_ROUTE_H_
#define NODE_POLICY_ROUTING_ROUTE_H_

#include <stdbool.h>
#include <stddef.h>

#include "base/arena.h"
#include "base/chunkq.h"
#include "base/rng.h"
#include "node/gov/health/health.h"
#include "node/gov/view/view.h"
#include "node/http/client/fetch.h"
#include "node/llm/dialect/dialect.h"

struct candidate {
    const struct view_provider *provider; /* Of the request's view. */
    struct slice model;                   /* At the provider. */
    const struct view_route *route;       /* That names it; NULL: the client did. */
    struct view_target *target;           /* Of that route; else NULL. */
    const char *why;                      /* It stands where it does; static. */
    enum dialect dialect;                 /* In which it is asked. */
    bool tight;   /* The prompt is longer than what its model is known to take. */
    bool lenient; /* What it cannot do is left out of the request, in place of a refusal. */
    struct health_record *health; /* NULL: nothing is known. */
    enum health_way way;
    uint64_t token; /* PROBE: of the cluster's; 0: our own trial. */
};

struct route_plan {
    struct candidate *candidates; /* In the order to try. */
    size_t n;
    size_t n_all;                   /* With those that are left out since they asked for a pause. */
    const struct view_route *route; /* That was asked for; NULL: a model. */
    unsigned retries_max; /* Attempts after the first, and after one that only finds out. */
    struct fetch_timeouts timeouts;
    uint64_t cool_us;   /* All have said "too many requests": until the first takes some. */
    struct slice unmet; /* Somebody is left out who lacks this label; "" nobody. */
};

#define ROUTE_RETRIES_DEFAULT 2

struct gov_worker;
struct route_notes;
struct route_ask {
    const struct view *view;
    struct slice model;   /* By the client's name. */
    enum dialect dialect; /* The client's; a provider that speaks another is asked in its own. */
    const struct view_key *key;
    const struct view_facts *facts;
    const struct chat_facts *chat;
    const struct chunkq *body;       /* NULL: it is not there. */
    const struct spec_labels *wants; /* Of the request itself; NULL: nothing. */
    enum { ROUTE_AS_SET, ROUTE_BY_COST, ROUTE_BY_LATENCY } sort; /* The client's wish. */
    struct slice region;                                         /* Of this node. */
    struct gov_worker *gov; /* Who knows how long answers are; NULL: nobody. */
    struct health *health;  /* NULL: that of @gov. */
    int64_t wall_ms;
    uint64_t now_us;
    struct rng *rng;
    struct route_notes *notes; /* Why the others are left out; NULL: nobody asks. */
};

/* Q_ENOTFOUND: no such route, provider or form. An empty plan: there is one, but nobody in it is
 * for this request. */
int route_plan(const struct route_ask *q, struct arena *a, struct route_plan *ret);

/* Brings those that answer to the front. Those that take nothing now are left out; when that is all
 * of them, and others are finding out whether it is over, @p is empty and says for how long. */
void route_by_health(struct route_plan *p, struct health *h, uint64_t now_us, struct rng *rng);
/* The same order for who only looks: nobody is asked, so nothing is claimed and nobody left out. */
void route_look(struct route_plan *p, struct health *h, uint64_t now_us);

/* A route in a route has its own, where it says some. */
struct fetch_timeouts route_timeouts(const struct route_plan *p, const struct candidate *c);

/* --- in words --- */

struct route_note {
    const char *name; /* "openai/gpt-4o", or "route cheap" */
    const char *why;
};
struct route_notes {
    struct arena *arena;
    struct route_note of[2 * ROUTE_PLAN_MAX];
    size_t n;
};
void route_note(struct route_notes *n, const struct view_target *t, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Puts whom @p asks, in its order, before those that were left out. */
void route_tell(const struct route_plan *p, struct route_notes *n);

/* What a provider speaks, whoever asks. */
enum dialect route_own_dialect(const struct view_provider *p);

#endif /* NODE_POLICY_ROUTING_ROUTE_H_ */

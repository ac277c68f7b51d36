/* Resolves a model name to an ordered list of candidates. The name is `provider/model` or a route,
 * whose targets may be routes themselves. The order is decided once per request, and the scheduler
 * works down the list. Randomness comes from the caller, and there is no I/O. Thread: worker.
 *
 *     route.c          walks the route tree and builds the plan
 *     route_order.c    load-balancing strategies
 *     route_quality.c  the strategy that follows scores
 *     route_affinity.c keeps a conversation with its prompt cache
 *     route_when.c     target conditions and required labels
 *     route_health.c   reorders the plan by health
 *     route_explain.c  describes the decision for people
 *     schedule.c       decides which candidate is next, and when */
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

/* The routes that lead to a nested route, from the innermost to the outermost. */
struct route_chain {
    const struct view_route *route;
    const struct route_chain *outer;
};

/* schedule.h has the moves between these, and what each block means. */
enum candidate_standing : uint8_t {
    CANDIDATE_OPEN,
    CANDIDATE_BLOCKED,
    CANDIDATE_RUNNING,
    CANDIDATE_CLOSED,
    CANDIDATE_IF_TOO_LONG, /* It opens when a provider finds the prompt too long. */
    CANDIDATE_IF_FILTERED  /* It opens when a content filter refuses the request. */
};
enum candidate_block : uint8_t {
    BLOCK_NEVER, /* No time makes it ready. */
    BLOCK_PAUSE,
    BLOCK_BACKOFF,
    BLOCK_LOST,
    BLOCK_SPILL,
    BLOCK_PERMIT,
    BLOCK_MONEY,
    BLOCK_CROWD
};

struct candidate {
    const struct view_provider *provider; /* Belongs to the request's view. */
    struct slice model;                   /* The provider's name for the model. */
    const struct view_route *route;  /* The route that lists it; NULL if the client named it. */
    struct view_target *target;      /* Its entry in that route, or NULL. */
    const struct route_chain *outer; /* The routes that lead to @route, or NULL. */
    struct slice named;   /* The client's name that led here; "" if the gateway chose it. */
    const char *why;      /* A static string that explains its position. */
    enum dialect dialect; /* The dialect of the provider request. */
    bool tight;           /* The prompt seems to exceed the model's context window. */
    bool lenient;         /* Unsupported features are dropped instead of rejected. */
    bool continues;       /* It serves a session that has already been admitted at this target. */
    bool is_home;         /* Affinity expects the conversation's prompt cache here. */
    /* Candidates of one group share their retries. Group 0 holds the targets of the requested
     * model, and each fallback is another group. */
    uint16_t group;
    uint8_t retries;              /* Those of its group, except for group 0. */
    uint8_t entry;                /* The position of @named in the client's own list of models. */
    uint32_t client_timeout_ms;   /* How long the client waits for the first content; 0 if unset. */
    struct health_record *health; /* NULL if nothing is known. */
    enum health_way way;

    /* The scheduler's state. */
    enum candidate_standing standing;
    enum candidate_block block;
    bool is_tried;
    bool is_claimed;       /* This request may test whether it is back. */
    bool is_paid;          /* An allowance has paid for its next call. */
    uint8_t refused_after; /* So many calls of the request had failed when it was refused. */
    uint64_t ready_us;
    uint64_t key; /* Of its allowances; 0 until that is needed. */
    /* What schedule_refresh() has found. */
    bool is_out, has_failing_probes, affords_retry;
    uint64_t usual_us;
    /* What the scheduler's caller has found. */
    bool is_crowded;
    bool is_other;    /* Its model is neither that of the open call nor an earlier choice. */
    bool is_unlisted; /* The client does not want it after a timeout of the open call. */
    uint8_t likeness; /* How much it resembles a target that has rejected the request. */
    uint64_t queue_us;
};

/* Whether it may yet get the request. */
static inline bool candidate_is_live(const struct candidate *c)
{
    return c->standing == CANDIDATE_OPEN || c->standing == CANDIDATE_BLOCKED;
}

/* What keeps the requests of one conversation together. Each key is the same on every node, and is
 * 0 if it is not in use. */
struct route_affinity {
    uint64_t key;    /* Of a conversation that is long enough to be cached. */
    uint64_t cached; /* What is hashed in its place: @key, or that of its system prompt. */
    uint64_t sticky; /* Of the user, session or conversation by which a sticky route has hashed. */
    uint64_t placement; /* Under which the conversation's target is remembered. */
    bool is_identified; /* route_identify() has run. */
    bool is_warm;       /* The conversation continues, so it has a cache to lose. */
    bool is_placed;     /* Its target is remembered even if it has not moved. */
    bool is_new;        /* It takes the placement over from an earlier one with its opening. */
    bool is_repeated;   /* This node has had many single questions exactly like this one. */
};

/* Identifies a target in the table of placements. */
static inline uint64_t route_place_of(const struct view_target *t)
{
    return t->hash | 1;
}

/* Returns what follows the model in the name of the health record of @c. */
static inline struct slice route_variant_of(const struct candidate *c)
{
    return c->target != NULL ? c->target->spec->variant : SLICE("");
}

struct route_plan {
    struct candidate *candidates; /* In the order to try. */
    size_t n;
    size_t preferred; /* Where the strategy's first choice is, once health has had its say. */
    const struct view_route *route; /* The requested route; NULL for `provider/model`. */
    unsigned retries_max;  /* Attempts after the first in group 0; a health probe adds one. */
    unsigned attempts_max; /* Attempts in all groups together; 0 if there is no limit. */
    unsigned n_groups;     /* The highest group. */
    /* Even an invalid request moves on to the next entry of the client's own list. */
    bool any_error;
    /* Which HTTP statuses move on to the next entry; see status_lists.h. */
    const uint16_t *statuses;
    size_t n_statuses;
    struct fetch_timeouts timeouts;
    struct route_affinity affinity;
    uint32_t caller; /* The team and the class of call_health_scope(); 0 in a preview. */
    uint8_t class;
    struct slice unmet; /* A required label that excluded a target, or "". */
};

#define ROUTE_RETRIES_DEFAULT 2               /* As in the SDKs of OpenAI and Anthropic. */
#define ROUTE_WHY_FALLBACK    "as a fallback" /* A replay looks for this in records. */

struct conversation;
struct gov_worker;
struct route_notes;
struct route_request {
    const struct view *view;
    struct slice model;   /* As the client named it. */
    struct slice alias;   /* If set, only the targets with this alias are planned. */
    enum dialect dialect; /* The client's dialect. */
    const struct view_key *key;
    const struct view_facts *facts;
    const struct chat_facts *chat;
    /* Reads the request's messages. It is NULL if there is no prompt. */
    const struct conversation *(*conversation)(void *arg, size_t steps_max);
    struct slice (*trace)(void *arg); /* Returns the id of its trace, or "". It may be NULL. */
    void *conversation_arg;           /* For both. */
    const struct spec_labels *wants;  /* Labels that the request requires, or NULL. */
    const struct spec_labels *quoted; /* Those that the owners of its text require, or NULL. */
    enum {
        ROUTE_AS_CONFIGURED,
        ROUTE_BY_COST,
        ROUTE_BY_LATENCY
    } sort;                 /* The client's preference. */
    bool is_preview;        /* Nothing is sent, so the plan shows the usual case. */
    struct slice region;    /* This node's region. */
    struct gov_worker *gov; /* Estimates response lengths; may be NULL. */
    struct health *health;  /* NULL to use that of `gov`. */
    int64_t wall_ms;
    uint64_t now_us;
    struct rng *rng;
    struct route_notes *notes; /* Collects why targets are excluded; may be NULL. */
};

/* Returns Q_ENOTFOUND unless the name is a route or `provider/model` with a known provider. An
 * empty plan means that no target is eligible for this request. */
int route_plan(const struct route_request *q, struct arena *a, struct route_plan *ret);

/* Sets the conversation's key. route_plan() does this only for routes that need it. */
void route_identify(const struct route_request *q, struct route_affinity *ret);

/* Moves healthy candidates to the front, and blocks those that are paused. It may claim a trial, or
 * the test of a pause if all are paused. */
void route_by_health(struct route_plan *p, struct health *h, uint64_t now_us);
/* The request goes to @to instead of @from, which the incident of that one will show. */
void route_note_diversion(struct health *h, const struct candidate *from,
                          const struct candidate *to, uint64_t now_us);
/* Whether a route that leads to @c has `silence: ignore`. */
bool route_ignores_silence(const struct candidate *c);
/* Whether @c, which has a health record, is ejected for more than the team of @p. */
bool route_is_out_for_all(const struct route_plan *p, const struct candidate *c, uint64_t now_us);
/* Gives the same order for a dry run: it claims and blocks nothing. */
void route_preview_health(struct route_plan *p, struct health *h, uint64_t now_us);

/* Returns the timeouts for @c. Those that a nested route sets override the outer route's. */
struct fetch_timeouts route_timeouts(const struct route_plan *p, const struct candidate *c);
/* Returns the time limit for the first content of a stream from @c, or 0 if there is none. */
uint64_t route_first_token_ms(const struct route_plan *p, const struct candidate *c);

/* --- explaining a decision --- */

struct route_note {
    const char *name; /* Such as "openai/gpt-4o" or "route cheap". */
    const char *why;
};
struct route_notes {
    struct arena *arena;
    struct route_note of[2 * ROUTE_PLAN_MAX];
    size_t n;
};
void route_note(struct route_notes *n, const struct view_target *t, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Lists the candidates of @p in order, ahead of the notes on excluded targets. */
void route_explain(const struct route_plan *p, struct route_notes *n);

/* Returns the provider's default dialect, regardless of client and model. */
enum dialect route_native_dialect(const struct view_provider *p);

#endif /* NODE_POLICY_ROUTING_ROUTE_H_ */

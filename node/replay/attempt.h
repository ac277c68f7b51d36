/* One recorded request at one target, under one configuration. */
#ifndef NODE_REPLAY_ATTEMPT_H_
#define NODE_REPLAY_ATTEMPT_H_

#include "node/admission/admission.h"
#include "node/replay/replay_i.h"

#define REPLAY_TOKENS_PART 3 /* Another model may count this part more tokens. */

struct replay_target { /* What is slow to look up about a provider's model. */
    uint64_t hash;
    int64_t day; /* Prices change between days. */
    const struct spec_model *price, *present_price;
    bool is_repriced; /* Those two differ. */
};

struct replay_fit { /* What a target makes of requests with the same facts. */
    uint64_t hash;
    enum dialect dialect;
    enum { FIT_SERVES, FIT_IF_LENIENT, FIT_REFUSES } verdict;
    bool is_native;  /* No translation is needed, so only the provider can refuse. */
    bool may_refuse; /* The provider may refuse what the gateway sends. */
    int64_t output_min;
    int64_t output_max; /* If it is positive, a higher limit would reach the provider unchanged. */
    enum profile_maker maker;
    bool sees_images;       /* The model is known to. */
    bool reasons;           /* The model does so without being asked. */
    struct chat_facts sent; /* Without the request's sizes. */
    struct replay_caching caching;
};

struct replay_memo { /* An entry that loses its slot is computed again, or counts as not seen. */
    struct replay_target targets[512];
    struct replay_fit fits[512];
    uint64_t probed[4096]; /* Kinds of requests that have met all targets of their route. */
    struct replay_draws {
        uint64_t route, n;
    } draws[1024];
    /* The present side has these for both. */
    uint64_t served[8192];
    struct replay_outage {
        uint64_t target, failed_us;
    } outages[1024];
};

struct replay_attempt {
    struct replay_side *side;
    const struct replay_call *call;
    struct arena *arena;
    const struct view_key *key;
    struct view_facts facts;
    struct chat_facts chat; /* As the client sent it. */
    struct route_plan plan;
    unsigned unknown;
    struct replay_risk risk;

    /* The rest is about this candidate. */
    const struct candidate *candidate;
    bool is_as_recorded; /* It has served the request at the time. */
    const struct replay_target *target;
    const struct replay_fit *fit;
    struct chat_facts sent;
    struct view_path budgets;
    struct admission admission;
    enum { BOUND_EXACT, BOUND_LACKS_PROMPT, BOUND_UNKNOWN } bound;
    int64_t most_prompt; /* What the bound of the prompt may be, if it is a guess; otherwise 0. */
    uint64_t cached;
    struct bound cost, least, most;
};

static inline uint64_t replay_target_id(struct slice provider, struct slice model)
{
    return slice_hash(model, slice_hash(provider, 0)) | 1;
}

static inline uint64_t replay_candidate_id(const struct candidate *c)
{
    return replay_target_id(c->provider->name, c->model);
}

static inline enum facts_endpoint replay_endpoint(const struct replay_call *c)
{
    return (enum facts_endpoint)i128_min(FACT(&c->recorded, endpoint), FACTS_OTHER);
}

/* Returns the reason @unknown, unless the record lacks all facts. */
static inline unsigned replay_why_unknown(const struct replay_call *c, unsigned unknown)
{
    return FACT(&c->recorded, has_request) ? unknown : REPLAY_UNKNOWN(older_record);
}

/* --- decide.c --- */
bool replay_names_users(const struct replay *r); /* Whether a changed resource matches a user. */
/* Returns the error code if the key refuses the request, or NULL. */
const char *replay_begin(struct replay_attempt *a, struct replay_side *s,
                         const struct replay_call *c, struct arena *arena);
/* Fills a->plan, and returns false if nothing has the name @model. */
bool replay_plan(struct replay_attempt *a, struct slice model, uint64_t seed);

struct slice replay_served_name(const struct replay_attempt *a); /* As provider/model. */

/* --- history.c --- */
struct candidate *replay_find_candidate(const struct route_plan *p, uint64_t target);
void replay_read_failures(struct replay *r, const struct row *row, struct replay_call *c);
/* Returns the recorded facts without those that only tell the size. */
struct facts replay_features(const struct replay_call *c);
/* Returns a hash that the requests of one key with the same features share. */
uint64_t replay_kind(const struct replay_call *c, uint64_t seed);
void replay_learn_served(struct replay *r, const struct replay_call *c);
/* Whether the candidate has served this key a request with the same features. */
bool replay_has_served(const struct replay_attempt *a);
bool replay_had_fault(const struct replay_attempt *a, enum replay_fault fault);
/* Returns the error code if the candidate fails the request, or NULL. */
const char *replay_failure(const struct replay_attempt *a);

/* --- specimen.c, target.c --- */
/* Appends a request without content that has the facts of @c, in the client's API. */
void replay_write_specimen(const struct replay_call *c, const struct chat_facts *chat,
                           struct buf *out);
/* Describes @to and sets the input of a->admission, once a->budgets is known. */
void replay_aim(struct replay_attempt *a, const struct candidate *to);
/* Returns the error code if the candidate cannot serve the request, or NULL. */
const char *replay_unfit(struct replay_attempt *a);
/* Whether its route may be dropping something that the record does not show. */
bool replay_may_need_leniency(const struct replay_attempt *a);
struct replay_caching replay_caching(const struct replay_attempt *a);

/* --- price.c, reserve.c --- */
/* Sets the cost for the present output limit, in @a and in @ret. */
void replay_price(struct replay_attempt *a, struct replay_outcome *ret);
enum admission_verdict replay_bound(struct replay_attempt *a);
/* Returns false with the refusal in @ret. Nothing is taken unless the request @is_served. */
bool replay_reserve(struct replay_attempt *a, const struct view_rules *budgets,
                    const struct view_rules *limits, bool is_served, struct replay_outcome *ret);

#endif /* NODE_REPLAY_ATTEMPT_H_ */

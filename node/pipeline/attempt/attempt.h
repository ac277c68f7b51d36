/* An attempt: one try of a model call at one provider and model.
 *
 *   reserving -> sending -> peeking -> relaying -> done
 *                                  \-> draining -> done
 *
 * Before the commit point (the first content event) a failure goes back to failover.c, which may
 * try the next target. After it the client gets an error event and an aborted stream.
 *
 * An attempt settles its own cost exactly once, on every path. It outlives its request when the
 * response is no longer wanted and the provider keeps billing ("draining"), so it has its own arena
 * and view.
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_ATTEMPT_H_
#define NODE_PIPELINE_ATTEMPT_ATTEMPT_H_

#include "base/sm.h"
#include "node/pipeline/attempt/money/delivery.h"
#include "node/pipeline/attempt/money/estimate.h"
#include "node/pipeline/attempt/money/reservation.h"
#include "node/pipeline/attempt/prepare/reasoning.h"
#include "node/pipeline/attempt/prepare/translation.h"
#include "node/pipeline/attempt/relay/relay.h"
#include "node/pipeline/attempt/relay/response_filter.h"
#include "node/pipeline/attempt/upstream/credential.h"
#include "node/pipeline/attempt/upstream/upstream.h"
#include "node/pipeline/call/call.h"
#include "node/pipeline/request/offload/borrow.h"

enum attempt_state {
    ATTEMPT_RESERVING, /* Its steps are running; nothing has been sent. */
    ATTEMPT_SENDING,   /* It is waiting for the head of the response. */
    ATTEMPT_PEEKING,   /* The response is held back, so failover is still possible. */
    ATTEMPT_RELAYING,  /* The response goes to the client as it arrives. */
    ATTEMPT_DRAINING,  /* The client is gone; the response is read for its usage. */
    ATTEMPT_DONE
};

enum attempt_end {
    ATTEMPT_OK,     /* The client has a complete response. */
    ATTEMPT_CUT,    /* It failed after the commit point, and the stream was aborted. */
    ATTEMPT_FAILED, /* It failed before the commit point; another target may be tried. */
    ATTEMPT_REFUSED /* The gateway refused it, and call->last_error is final. */
};

/* See failover/hedge.h. */
struct attempt_race {
    struct extra_allowance allowance; /* Set once it has been raced. */
    uint64_t loses_us;                /* From then on, a lost race counts, */
    uint64_t wins_within_us;          /* if the winner has needed no longer than this. */
    uint64_t joined_us;               /* While it waits for another's call: when that was sent. */
    bool has_lost;                    /* It has lost one that has not counted yet. */
    bool has_waited;                  /* For a budget. */
    bool has_earned;
    bool is_guarded; /* Its target has a guardrail of its own. */
    bool must_wait;  /* Its request cannot be hedged. */
};

/* What budgets and rate limits know of the rest of the plan. The scheduler keeps it current until
 * the request is sent. */
struct attempt_terms {
    bool has_fallback;       /* Another candidate could take the request. */
    bool is_last;            /* No other is as good, so it may wait in the provider's queue. */
    bool is_race;            /* An earlier call of the request is still open. */
    bool rival_may_answer;   /* That call's target is not ejected, so it may be only slow. */
    uint64_t wait_until_ms;  /* It may wait for a budget until then, by loop_now_ms(). */
    uint64_t queue_until_us; /* After that, its client would not wait for a usual call. */
};

typedef enum step_result (*attempt_fn)(struct attempt *a);

struct attempt {
    struct sm sm;
    const struct attempt_step *step; /* The current step, until the request is sent. */
    attempt_fn borrowed, then;       /* See attempt_borrow(). */
    struct req_worker *worker;
    struct req *req;   /* NULL once the client is gone. */
    struct call *call; /* NULL once the client is gone. */
    const struct call_api *api;
    struct arena arena; /* Holds this struct too. */
    struct view *view;
    struct view *plan_view; /* The candidate's, if a wait has made that an older one; or NULL. */

    struct candidate candidate;
    const struct provider *provider; /* NULL for the built-in simulator. */
    const struct spec_model *price;  /* NULL if the model has no price. */
    const struct tariff *tariff;     /* NULL without a discount or a rate card; see rating.h. */
    enum dialect dialect;            /* The dialect in which the provider is called. */
    bool stream;
    bool byok;         /* The client's own credential is used. */
    bool own_token;    /* That key is an access token; see request/own_token.h. */
    bool names_others; /* The client lets the provider use other models too. */
    bool long_cache;   /* The request asks for prompt caching of an hour or more. */

    struct attempt_translation translation;
    struct attempt_secret credential;
    struct attempt_reasoning reasoning;
    struct admission admission;
    struct attempt_reservation reservation;
    struct attempt_upstream upstream;
    struct attempt_relay relay;
    struct attempt_delivery delivery;
    struct attempt_estimate estimate;
    struct attempt_race race;
    struct attempt_terms terms;
    struct response_filter_link *filters; /* The most recently added comes first. */

    bool is_withdrawn;       /* Its refusal only means attempt_withdraw(). */
    bool must_drain;         /* Closing the connection would not stop the provider's work. */
    struct standby *standby; /* Set while it may get its request back; see hedge.h. */
    bool is_drain;           /* It counts among the drains; see drain.h. */
    struct timer drain_timer;
    struct req_late_cost late;
    /* What it holds of rate limits; see rate_limit.h. It is last, because its end is not zeroed. */
    struct permit_hold permits;
};

/* The attempt may have outlived its request. */
static inline int64_t attempt_wall_ms(const struct attempt *a)
{
    return a->req != NULL ? borrow_wall_ms(a->req) : loop_cluster_ms(a->worker->loop);
}

static inline bool attempt_is_passthrough(const struct attempt *a)
{
    return a->api->input == CALL_INPUT_PASSTHROUGH;
}

static inline struct fitness_target attempt_fitness_target(const struct attempt *a)
{
    return (struct fitness_target){a->view, a->candidate.provider, a->candidate.model, a->dialect,
                                   a->price};
}

static inline bool attempt_is_free(const struct attempt *a)
{
    return a->reservation.billing == BILLING_FREE;
}

/* Whether the provider bills the client directly. */
static inline bool attempt_client_pays(const struct attempt *a)
{
    return a->byok && !a->candidate.provider->bills_owner;
}

/* Returns an attempt at @c that runs no steps. */
struct attempt *attempt_new(struct call *call, struct candidate c);
/* Starts an attempt at @c. After STEP_WAIT, failover_on_attempt_end() follows once, never from
 * inside this call, unless attempt_on_cancel() is first. After STEP_REFUSED, call->last_error is
 * set. */
enum step_result attempt_start(struct call *call, struct candidate c);
/* Continues after a step has waited. @a may be freed, so this must be the callback's last use of
 * it. */
void attempt_resume(struct attempt *a, enum step_result next);
/* Frees @a and reports the outcome to its call, if it still has one. */
void attempt_finish(struct attempt *a, enum attempt_end end);
/* Frees @a, which has been settled, and tells nobody. */
void attempt_free(struct attempt *a);
/* The request stops waiting for @a: its time so far is the provider's, and no overhead. */
void attempt_count_time(struct attempt *a);
/* Tells the call how a repaired request has ended; see prepare/repair.h. */
void attempt_end_repair(const struct attempt *a);
/* Frees @a, which has waited, and has its call start it anew. It keeps any permits for that. */
void attempt_withdraw(struct attempt *a);
/* Settles the attempt with @charge, unless it has been settled, and calls attempt_finish(). */
void attempt_done(struct attempt *a, enum attempt_charge charge, enum attempt_end end);
/* The client has disconnected or its deadline has passed. @a, which may be NULL, lets go of the
 * request, and either cancels the provider's request or drains it. */
void attempt_on_cancel(struct req *r, struct attempt *a);
/* The same while the request goes on without this response: its call gets the outcome @end. */
void attempt_abandon(struct attempt *a, enum attempt_end end);

/* For hedge.h. These make the current attempt a standby, and make a standby a drain or the current
 * attempt again. attempt_lose() makes the current attempt a drain. A drain may end at once. */
void attempt_stand_by(struct attempt *a, struct standby *s);
void attempt_stand_down(struct attempt *a);
void attempt_take_over(struct attempt *a, struct call *call);
void attempt_lose(struct attempt *a);

/* Yields to other connections if the request is large. */
extern const struct attempt_step attempt_yield_step;

/* Returns STEP_WAIT, and continues as attempt_borrow() does for a large body. */
enum step_result attempt_borrow_start(struct attempt *a, attempt_fn run, attempt_fn then);

/* The attempt's borrow_step(). If @run returns STEP_NEXT, @then follows on the worker, unless it is
 * NULL. The step must return the result. */
static inline enum step_result attempt_borrow(struct attempt *a, attempt_fn run, attempt_fn then)
{
    enum step_result next;

    if (a->translation.body->n_bytes > THRESHOLD_EDIT_BYTES) {
        return attempt_borrow_start(a, run, then);
    }
    next = run(a);
    return next == STEP_NEXT && then != NULL ? then(a) : next;
}

/* Sets call->last_error to a refusal by the gateway. The message is a complete sentence. */
void attempt_error(struct attempt *a, int http, const char *code, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
/* Sets call->last_error to a failure of the provider. The message is a clause that completes "The
 * provider NAME failed: ". */
void attempt_upstream_error(struct attempt *a, int http, const char *code, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

#endif /* NODE_PIPELINE_ATTEMPT_ATTEMPT_H_ */

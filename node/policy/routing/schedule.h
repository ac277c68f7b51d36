/* The scheduler: one pure function, schedule_next(), decides where a request goes next. Its moves
 * are SEND to a candidate, WAIT until a time, and FAIL. Every event changes the standing of a
 * candidate, and then asks it again. No candidate leaves the plan.
 *
 *   from      to        when
 *   dormant   OPEN      the one kind of error occurs for which it is a fallback
 *   OPEN      BLOCKED   it is paused or crowded; the end of that opens it again
 *   OPEN      RUNNING   SEND. Limits and budgets grant the call, keep it in a line, or refuse it
 *   BLOCKED   RUNNING   SEND, once it is ready
 *   RUNNING   (done)    it has output, and serves the client
 *   RUNNING   OPEN      its call is withdrawn from a line
 *   RUNNING   BLOCKED   an error or a refusal that may pass
 *   RUNNING   CLOSED    any other, or its call is raced and then fails or loses
 *   any       CLOSED    an error rules it out; a content block or the caller's own limit closes all
 *   any       RUNNING   its raced call wins after all, or it gets a corrected request (`again`)
 *
 *   blocked by  because                             it is ready        a request waits for that
 *   PAUSE       it has returned 429                 at its retry time  30 s in all, or in its queue
 *   BACKOFF     it has failed this request          after 0.25 to 8 s  30 s in all
 *   LOST        the request got lost on the way     at once
 *   SPILL       it was full, and has a queue        at once            in that queue
 *   PERMIT      a rate limit has refused it         at its retry time  never; see below
 *   MONEY       a budget has refused a race         after 0.25 to 4 s  never; see below
 *   CROWD       too many abandoned calls are there  when one ends      30 s in all
 *
 * What has refused is asked again only beside a sent call, or after one has failed. Health says
 * which targets are ejected, suspect or due for a trial (node/gov/health/machine.h). Candidates
 * rank in this order: a trial; well ones; SPILL; ejected ones; those that have failed this request;
 * those whose probes fail; ejected ones that have failed it. Of those that have failed, the last
 * comes first. The moves follow from what is open:
 *
 *   nothing              SEND to the best candidate, or WAIT for it. A better one is worth 5 s
 *                        more, or its queue. Of equal ones the first to be ready wins. Else FAIL.
 *   a call in a line     WAIT, or withdraw it and SEND to a candidate that has become better.
 *   a sent call          WAIT, or race it (race.h): SEND to the best candidate that is ready.
 *   only raced calls     SEND to the best candidate that is ready, or WAIT.
 *
 * A retry is a SEND to a candidate that was tried. The route's `retries` and the client bound their
 * number. Moves, retries and races are paid from the allowances of extra_calls.h. No wait ends so
 * late that a call of the usual length would miss its client.
 * Time and randomness are passed in. Thread: the request's. */
#ifndef NODE_POLICY_ROUTING_SCHEDULE_H_
#define NODE_POLICY_ROUTING_SCHEDULE_H_

#include "node/policy/routing/extra_calls.h"
#include "node/policy/routing/race.h"
#include "node/policy/routing/route.h"

#define SCHEDULE_SHORT_US    5000000  /* A longer wait is worse than a call that may well fail. */
#define SCHEDULE_PATIENCE_US 30000000 /* Load balancers often close after 60 s of silence. */
#define SCHEDULE_STEP_US     250000   /* The first delay. */
#define SCHEDULE_LOOK_US     1000000  /* While a call is open, nothing is decided for longer. */
#define SCHEDULE_LOST_MAX    2

struct schedule {
    struct route_plan *plan;
    struct extra_calls *extra;
    struct health *health; /* NULL if the operator's account is not the one in use. */
    uint32_t worker;       /* The key of the allowance for moves. */

    /* The client. */
    unsigned client_tries;  /* One more than the retries that it allows; 0 if unset. */
    bool needs_retries;     /* It has got status 200, so its SDK will not retry. */
    uint64_t leaves_us;     /* When it gives up; UINT64_MAX if that is not known. */
    uint64_t timeout_us;    /* The timeout behind that, or 0. */
    uint64_t usual_most_us; /* By then an admitted request gets a keep-alive; 0 if it gets none. */

    /* What has happened. */
    struct candidate *current, *last_failed; /* The first is that of the latest SEND. */
    struct candidate *again;                 /* It gets the request again, which is no retry. */
    unsigned n_retries, n_queued;            /* The latter are retries in a provider's queue. */
    unsigned n_failures, n_delays;
    unsigned *counted; /* Which of the first two counts the latest SEND, or NULL. */
    bool was_tried;    /* The current candidate, before that. */
    bool was_refused;  /* That SEND has come to nothing. */
    bool is_move_free; /* The latest error was not the target's fault. */
    bool affords_move;
    bool is_closed;     /* No candidate will open again. */
    uint64_t waited_us; /* For pauses, retries and crowds. */
    uint64_t queued_us; /* When it first waited in a queue, or 0. All queues count from then. */
};

/* A call of the request that has no output yet. */
struct schedule_call {
    enum { SCHEDULE_NO_CALL, SCHEDULE_SENT, SCHEDULE_FOR_PERMIT, SCHEDULE_FOR_MONEY } phase;
    uint64_t sent_us;
    struct target_health target;
    bool is_silent, is_shielded; /* As in struct race_facts. */
    bool is_last;                /* It waits in a queue that is only for the last target. */
};
/* What is open. */
struct schedule_calls {
    struct schedule_call latest; /* It is at the current candidate. */
    struct schedule_call first;  /* The earliest of those that have been raced, */
    unsigned n_raced;            /* and their number. */
    int n_races;                 /* What the allowance at the current candidate can pay for. */
    bool races_any;              /* The route prefers a quick answer to the same model. */
};

struct schedule_move {
    enum { SCHEDULE_FAIL, SCHEDULE_SEND, SCHEDULE_WAIT } kind;
    struct candidate *to; /* For a WAIT it is the awaited one, or NULL if a call is open. */
    enum extra_kind price;
    bool is_queued;             /* It waits, or has waited, in the queue of @to. */
    uint64_t until_us, last_us; /* A WAIT may end between these. */
    /* For a race; see race.h. */
    uint64_t loses_us, wins_within_us;
    /* For a FAIL: what alone has kept a candidate from being tried. */
    enum { SCHEDULE_NOTHING, SCHEDULE_NO_MOVE, SCHEDULE_NO_RETRY, SCHEDULE_NO_TIME } obstacle;
};

/* --- deciding (schedule.c); these change nothing --- */

struct schedule_move schedule_next(const struct schedule *s, const struct schedule_calls *open,
                                   uint64_t now_us);
/* Returns an untried candidate that could take the request now, or NULL. With @is_skipped, the
 * current one counts as not tried; without, the move must be affordable. */
const struct candidate *schedule_fallback(const struct schedule *s, bool is_skipped, bool is_race,
                                          uint64_t now_us);
/* Whether the limits on attempts allow the first call to @c. @without counts as not tried. */
bool schedule_allows(const struct route_plan *p, const struct candidate *c,
                     const struct candidate *without, unsigned n_retries);
/* Returns how many retries the routes that lead to @c allow. */
unsigned schedule_retries_max(const struct schedule *s, const struct candidate *c);
/* Returns the latest time at which a wait for @c may end, because of the client. */
uint64_t schedule_last_us(const struct schedule *s, const struct candidate *c);

/* --- events (schedule_events.c) --- */

/* Brings what health and the allowances say into the candidates. */
void schedule_refresh(struct schedule *s, uint64_t now_us);
struct extra_allowance schedule_allowance(const struct schedule *s, enum extra_kind kind,
                                          struct candidate *c);
/* Pays for @m and notes it. It spreads the end of a WAIT, so that requests do not come back
 * together. */
void schedule_commit(struct schedule *s, struct schedule_move *m, struct rng *rng, uint64_t now_us);

/* The call at the current candidate has failed, and the provider has named a delay of @after_us, or
 * 0. @why is BLOCK_NEVER if it must not be called again. Saying so twice does no harm. */
void schedule_on_failure(struct schedule *s, enum candidate_block why, uint64_t after_us,
                         uint64_t now_us);
/* Nothing was sent there, or what was sent counts as no attempt. */
void schedule_on_refusal(struct schedule *s, enum candidate_block why, uint64_t after_us,
                         uint64_t now_us);
/* The same, but nothing has refused it. */
void schedule_on_withdrawal(struct schedule *s);
/* A call at @c that had been raced has failed. */
void schedule_on_raced_failure(struct schedule *s, struct candidate *c);
/* The race is over, and the call at @c is the request's only one. */
void schedule_on_race_end(struct schedule *s, struct candidate *c);
/* Closes every candidate that could still get the request, and the current one when it fails. */
void schedule_close(struct schedule *s);

#endif /* NODE_POLICY_ROUTING_SCHEDULE_H_ */

#include "node/pipeline/attempt/failover/retry.h"

#include <limits.h>

#include "base/metrics.h"
#include "node/pipeline/attempt/failover/rejection.h"
#include "node/pipeline/call/backoff.h"
#include "node/pipeline/call/queue.h"

#define RETRY_SLOTS    4096
#define RETRY_LOST_MAX 2

/* It lives in the request's arena. */
struct retry {
    unsigned candidate_index;
    int64_t after_ms;  /* The delay that the provider has named, or -1. */
    bool is_lost;      /* The target works, so the retry needs neither a delay nor the budget. */
    uint64_t queue_ms; /* Not 0: it waits in this queue, which needs no budget either. */
    uint64_t failed_ms;
    bool is_limited;
    struct retry *earlier; /* That of the target before, or NULL. */
};

/* The spent parts of the budgets. Targets whose hashes collide share one. */
static _Atomic unsigned retry_debts[RETRY_SLOTS];

static _Atomic unsigned *retry_debt(const struct candidate *c)
{
    const uint64_t hash = c->target != NULL
                              ? c->target->hash
                              : slice_hash(c->model, slice_hash(c->provider->name, 0));

    return &retry_debts[hash % RETRY_SLOTS];
}

void retry_earn(const struct candidate *c)
{
    _Atomic unsigned *debt = retry_debt(c);
    unsigned was = atomic_load_explicit(debt, memory_order_relaxed);

    while (was > 0 && !atomic_compare_exchange_weak(debt, &was, was - 1)) {
    }
}

/* The retry's own attempt earns one part back. */
static bool retry_spend(const struct candidate *c)
{
    _Atomic unsigned *debt = retry_debt(c);
    unsigned was = atomic_load(debt);

    while (was + RETRY_COST + 1 <= RETRY_BURST * (RETRY_COST + 1)) {
        if (atomic_compare_exchange_weak(debt, &was, was + RETRY_COST + 1)) {
            return true;
        }
    }
    return false;
}

/* A provider checks its rate limits before the model runs. */
static bool retry_tools_may_have_run(const struct attempt *a)
{
    const struct attempt_upstream *u = &a->upstream;

    return (u->sent || u->status != 0) && u->status != 429 && rejection_has_acting_tools(a);
}

/* A wrong address also returns such a 404, so something must suggest that the target works. */
static bool retry_is_lost(struct attempt *a)
{
    const struct health_record *r = a->candidate.health;

    if (a->upstream.was_stale) { /* Under a hard budget, the resend needs its own reservation. */
        return !retry_tools_may_have_run(a);
    }
    return rejection_is_lost(a) && a->upstream.evidence == EVIDENCE_NONE &&
           (a->upstream.on_confirmed != NULL ||
            (r != NULL && health_is_serving(r, loop_now_us(a->worker->loop))));
}

/* Returns the queue in which the request of @a can wait out its 429, or 0. */
static uint64_t retry_queue_ms(const struct attempt *a, int64_t after_ms)
{
    const uint64_t queue_ms = call_queue_ms(a->call, a->candidate.provider, true);

    return backoff_has_tries(a->call, UINT_MAX) && call_queue_fits(a->call, queue_ms, after_ms)
               ? queue_ms
               : 0;
}

bool retry_is_for_earlier(const struct call *call)
{
    return call->retry != NULL && call->retry->candidate_index != call->candidate_index;
}

/* It prefers the target's own queue, then that of an earlier target, and then a plain retry. */
bool retry_consider(struct attempt *a)
{
    const struct attempt_upstream *u = &a->upstream;
    const bool is_limited = u->claim == VERDICT_RATE_LIMITED;
    const bool may_wait = (u->verdict.may_retry || is_limited) && !retry_tools_may_have_run(a);
    const bool may_retry = may_wait && u->verdict.may_retry;
    struct call *call = a->call;
    struct retry next = {.candidate_index = call->candidate_index,
                         .after_ms = -1,
                         .is_lost = retry_is_lost(a),
                         .failed_ms = loop_now_ms(a->worker->loop),
                         .is_limited = is_limited};
    bool has_next;

    if (call->retry != NULL) {
        next.earlier = retry_is_for_earlier(call) ? call->retry : call->retry->earlier;
    }
    if (u->status != 0) {
        next.after_ms = provider_retry_after_ms(&u->headers, loop_wall_ms(a->worker->loop));
    }
    if (is_limited && may_retry && (next.queue_ms = retry_queue_ms(a, next.after_ms)) > 0) {
        has_next = true;
    } else if (may_wait && retry_is_for_earlier(call) && call->retry->queue_ms > 0) {
        return true;
    } else if (next.is_lost) {
        has_next = backoff_has_tries(call, RETRY_LOST_MAX);
    } else {
        has_next = may_retry && backoff_has_tries(call, backoff_limit(call, &a->candidate));
    }
    call->retry = has_next ? arena_dup(a->req->arena, &next, sizeof next) : NULL;
    return has_next;
}

/* Returns what is left of the provider's delay. It is negative once that has passed. */
static int64_t retry_delay_ms(const struct call *call, const struct retry *retry)
{
    return retry->after_ms - (int64_t)(loop_now_ms(call->req->worker->loop) - retry->failed_ms);
}

bool retry_is_due(const struct call *call)
{
    return retry_is_for_earlier(call) && retry_delay_ms(call, call->retry) < 0;
}

/* Returns the target of @retry, if the request has a try left for it. */
static const struct candidate *retry_target(const struct call *call, const struct retry *retry)
{
    const struct candidate *c = &call->plan.candidates[retry->candidate_index];

    return c->standing == CANDIDATE_TRIED && backoff_has_tries(call, backoff_limit(call, c)) ? c
                                                                                             : NULL;
}

const struct candidate *retry_overdue(const struct call *call)
{
    return retry_is_due(call) ? retry_target(call, call->retry) : NULL;
}

void retry_at_once(struct call *call, const struct candidate *c)
{
    const struct retry next = {(unsigned)(c - call->plan.candidates), -1, .is_lost = true};

    call->retry = arena_dup(call->req->arena, &next, sizeof next);
}

/* Begins the wait before @retry at @c, unless it is too long or the budget is spent. */
static bool retry_wait(struct call *call, const struct retry *retry, const struct candidate *c)
{
    int64_t ms;

    if (retry->queue_ms > 0) {
        if (!call_queue_sleep(call, retry->queue_ms, retry_delay_ms(call, retry))) {
            return false;
        }
        call->queue->n_retries++;
        return true;
    }
    ms = retry->is_lost ? 0 : backoff_delay_ms(call, retry_delay_ms(call, retry));
    if (ms < 0) {
        return false;
    }
    if (!retry->is_lost && !retry_spend(c)) {
        metric_inc(METRIC_retries_refused_total);
        record_why(call->req->record,
                   "It was not retried: retries are limited to 10%% of requests.");
        return false;
    }
    (void)backoff_wait(call, ms);
    return true;
}

bool retry_start(struct call *call)
{
    const struct retry *retry = call->retry;
    struct retry *spare;
    struct candidate *c;

    if (retry == NULL) {
        return false;
    }
    /* A retry that is not sent leaves its try to the target before. */
    spare = retry->earlier != NULL && retry_target(call, retry->earlier) != NULL ? retry->earlier
                                                                                 : NULL;
    call->retry = NULL;
    c = &call->plan.candidates[retry->candidate_index];
    if (!retry_wait(call, retry, c)) {
        return false;
    }
    call->candidate_index = retry->candidate_index;
    call->retry = spare;
    call->retry_after_min_s = -1; /* The delays that were named will have passed. */
    call->retry_after_ms = 0;
    c->standing = CANDIDATE_OPEN;
    c->why = "as a retry";
    c->way = c->way == HEALTH_FINE ? HEALTH_FINE : HEALTH_ILL; /* Its turn as a trial is over. */
    return true;
}

bool retry_outwaits(struct call *call)
{
    struct retry *retry = call->retry;

    if (retry == NULL || !retry->is_limited || retry->after_ms > call->plan.patience_ms ||
        call->plan.candidates[retry->candidate_index].way != HEALTH_FINE) {
        return false;
    }
    if (retry_start(call)) {
        return true;
    }
    call->retry = retry; /* A hedge may still come back. */
    return false;
}

#include "node/pipeline/attempt/failover/failover.h"

#include <limits.h>
#include <string.h>

#include "base/check.h"
#include "base/http/status_lists.h"
#include "base/metrics.h"
#include "node/pipeline/attempt/failover/hedge.h"
#include "node/pipeline/attempt/failover/rejection.h"
#include "node/pipeline/attempt/failover/retry.h"
#include "node/pipeline/call/backoff.h"
#include "node/pipeline/call/queue.h"
#include "node/policy/routing/route_terms.h"

/* --- choosing the next candidate --- */

/* Retries of retries keep a failing provider down, so they are limited to a tenth of the requests.
 * A move to a healthy provider that has not been tried is free, if it is the request's first move
 * or the first attempt at a fallback. So is the move after a rejection, or else invalid
 * requests would use up the retries of the others. */
static bool failover_is_free(const struct call *call, const struct candidate *c)
{
    struct route_tally t = route_tally(&call->plan, c, NULL);

    return call->last_error.unusable || t.all == 0 || rejection_is_current(call) ||
           (c->way == HEALTH_FINE && !t.same_provider && (t.all == 1 || t.in_group == 0));
}

static bool failover_is_open(const struct call *call, const struct candidate *c,
                             const struct candidate *without)
{
    return route_is_within_limits(&call->plan, c, without) &&
           (call->hedge == NULL || hedge_may_use(call, c));
}

static bool failover_affords(const struct call *call, const struct candidate *c)
{
    return call->req->worker->retry_debt + RETRY_COST <= RETRY_BURST * RETRY_COST ||
           failover_is_free(call, c);
}

/* Returns the next candidate, or NULL. With @budgeted, the retry budget must cover it. */
static struct candidate *failover_pick(const struct call *call, bool budgeted)
{
    const struct route_plan *p = &call->plan;
    struct candidate *best = NULL;

    for (struct candidate *c = p->candidates; c < p->candidates + p->n; c++) {
        if ((best == NULL || (c->way == HEALTH_FINE &&
                              rejection_likeness(call, c) < rejection_likeness(call, best))) &&
            failover_is_open(call, c, NULL) && (!budgeted || failover_affords(call, c))) {
            best = c;
        }
    }
    return best;
}

bool failover_has_next(const struct call *call)
{
    const struct route_plan *p = &call->plan;

    for (const struct candidate *c = p->candidates; c < p->candidates + p->n; c++) {
        if (failover_is_open(call, c, &p->candidates[call->candidate_index])) {
            return true;
        }
    }
    return false;
}

bool failover_next_is_out(const struct call *call)
{
    const struct candidate *next = failover_pick(call, false);

    return next != NULL && next->way > HEALTH_PROBE;
}

bool failover_next_is_worse(const struct call *call)
{
    return call->plan.candidates[call->candidate_index].way <= HEALTH_PROBE &&
           failover_next_is_out(call);
}

static struct health_record *failover_health_of(const struct call *call, const struct candidate *c)
{
    struct health *h = gov_health(call->req->worker->gov);

    return c->health != NULL ? c->health
                             : health_find_variant(h, c->provider->name, c->model,
                                                   route_variant_of(c), health_has_room(h));
}

/* The request leaves its current candidate for @next, which may be NULL. */
static void failover_divert(const struct call *call, const struct candidate *next)
{
    const struct candidate *left = &call->plan.candidates[call->candidate_index];
    struct health_record *from, *to;

    if (next == NULL || left->provider->spec.dialect == SPEC_DIALECT_SIM) {
        return;
    }
    from = failover_health_of(call, left);
    to = failover_health_of(call, next);
    if (from != NULL && to != NULL && from != to) {
        health_divert(from, to, loop_now_us(call->req->worker->loop));
    }
}

void failover_note_diversion(const struct attempt *a)
{
    failover_divert(a->call, failover_pick(a->call, false));
}

bool failover_may_retry(const struct call *call)
{
    return failover_pick(call, true) != NULL;
}

/* Returns the omitted candidate whose short pause ends first, or NULL. A client's list of statuses
 * has not been applied to such candidates. */
static struct candidate *failover_pick_paused(const struct call *call, uint64_t *ret_us)
{
    const struct route_plan *p = &call->plan;
    struct candidate *best = NULL;

    *ret_us = UINT64_MAX;
    if (call->hedge != NULL || !backoff_has_tries(call, UINT_MAX)) {
        return NULL;
    }
    for (struct candidate *c = p->candidates + p->n; c < p->candidates + p->n_all; c++) {
        const uint64_t us = route_short_pause_us(p, c, loop_now_us(call->req->worker->loop));
        struct candidate later = *c;

        later.way = HEALTH_FINE;
        if (us < *ret_us && route_is_within_limits(p, c, NULL) && failover_affords(call, &later) &&
            (p->n_statuses == 0 || c->entry == p->candidates[call->candidate_index].entry)) {
            *ret_us = us;
            best = c;
        }
    }
    return best;
}

void failover_give_up(struct call *call)
{
    if (failover_pick(call, false) != NULL && !failover_may_retry(call)) {
        metric_inc(METRIC_retries_refused_total);
        record_why(call->req->record,
                   "No other target was tried: retries are limited to 10%% of requests.");
    }
}

/* A client that lists statuses wants its other models only after one of them. Candidates behind one
 * that may follow stay open, because the status of that one decides about them. */
static void failover_apply_statuses(struct call *call, int status)
{
    const struct route_plan *p = &call->plan;
    uint8_t entry = p->candidates[call->candidate_index].entry;

    for (struct candidate *c = p->candidates; c < p->candidates + p->n; c++) {
        if (c->standing != CANDIDATE_OPEN) {
            continue;
        }
        if (!status_lists_allow(p->statuses, p->n_statuses, entry, c->entry, status)) {
            c->standing = CANDIDATE_SKIPPED;
        } else if (c == failover_pick(call, true)) {
            return;
        }
    }
}

bool failover_after_error(struct attempt *a)
{
    uint64_t pause_us;

    if (a->req == NULL) {
        return false;
    }
    failover_rule_out(a);
    if (a->upstream.status >= 300) {
        failover_apply_statuses(a->call, a->upstream.status);
    }
    return failover_may_retry(a->call) || retry_consider(a) ||
           failover_pick_paused(a->call, &pause_us) != NULL;
}

/* --- the step --- */

bool failover_allows_next(const struct req_error *refusal)
{
    return refusal->try_next || (refusal->http >= 500 && !refusal->is_final);
}

/* Returns false if @c is NULL. */
static bool failover_move(struct call *call, const struct candidate *c)
{
    if (c != NULL) {
        call->candidate_index = (unsigned)(c - call->plan.candidates);
    }
    return c != NULL;
}

/* Moves to the cheaper route of the budget that has refused an attempt, if it has one. That refusal
 * stays the best error, unless the route has a more useful one. */
static bool failover_move_cheaper(struct call *call)
{
    if (call->cheaper == NULL) {
        return false;
    }
    call->plan = *call->cheaper;
    call->cheaper = NULL;
    if (call->queue != NULL) {
        call->queue->plan_view = NULL;
    }
    call->candidate_index = 0;
    call->retry = NULL;
    call->rejection = NULL;
    return true;
}

static void failover_note_retry_after(struct call *call)
{
    if (call->last_error.code != NULL && call->last_error.retry_after_s >= 0 &&
        (call->retry_after_min_s < 0 || call->last_error.retry_after_s < call->retry_after_min_s)) {
        call->retry_after_min_s = call->last_error.retry_after_s;
    }
}

/* The target may have been paused while the call waited for it. */
static enum step_result failover_after_queue(struct call *call)
{
    const struct candidate *c = &call->plan.candidates[call->candidate_index];
    const enum step_result next = call_queue_resume(call);
    const int64_t ms =
        next == STEP_NEXT && !failover_has_next(call) ? call_queue_pause_ms(call, c) : -1;

    return ms >= 0 && call_queue_sleep(call, call_queue_ms(call, c->provider, true), ms) ? STEP_WAIT
                                                                                         : next;
}

static enum step_result failover_run(struct req *r)
{
    struct call *call = call_of(r);
    const struct req_error *error;
    enum step_result next;
    struct candidate *c;

    ASSERT(call->candidate_index < call->plan.n);
    if (call->queue != NULL && call->queue->is_stale &&
        (next = failover_after_queue(call)) != STEP_NEXT) {
        return next;
    }
    /* Health can put a fallback for one kind of error first. */
    if (call->plan.candidates[call->candidate_index].standing != CANDIDATE_OPEN) {
        (void)failover_move(call, failover_pick(call, false));
    }
    c = &call->plan.candidates[call->candidate_index];
    c->standing = CANDIDATE_TRIED;
    if (c->target != NULL || call->facts->stream) { /* No other request is retried. */
        retry_earn(c);
    }
    next = attempt_start(call, *c);
    if (next == STEP_RESPONDED && call->hedge != NULL) {
        hedge_end(call);
    }
    if (next != STEP_REFUSED) {
        return next;
    }
    c->standing = CANDIDATE_SKIPPED; /* Nothing was sent, so this does not count as a retry. */
    (void)call_queue_end_turn(call);
    failover_note_retry_after(call);
    best_error_offer_last(call, false);
    if (call->hedge != NULL) {
        hedge_on_refused(call);
    }
    if (failover_move_cheaper(call) || (failover_allows_next(&call->last_error) &&
                                        failover_move(call, failover_pick(call, false)))) {
        return STEP_AGAIN;
    }
    if (failover_allows_next(&call->last_error) && retry_start(call)) {
        return STEP_WAIT;
    }
    if (call->hedge != NULL) {
        return hedge_wait(call);
    }
    error = best_error_respond(call);
    if (error == NULL) {
        return STEP_RESPONDED;
    }
    r->error = *error;
    return STEP_REFUSED;
}

/* A detached attempt settles by itself, and the request's row waits for that. */
static void failover_cancel(struct req *r)
{
    struct call *call = call_of(r);
    struct attempt *a = call->attempt;

    call->attempt = NULL;
    backoff_cancel(r);
    attempt_on_cancel(r, a);
    if (call->hedge != NULL) {
        hedge_end(call);
    }
}

static void failover_fail(struct call *call)
{
    const struct req_error *e;

    if (call->hedge != NULL) {
        (void)hedge_wait(call);
        return;
    }
    e = best_error_respond(call);
    if (e != NULL) {
        req_fail_now(call->req, e);
    }
}

/* With @is_retry, the retry budget pays for the move. */
static void failover_go(struct call *call, const struct candidate *c, bool is_retry)
{
    call->req->worker->retry_debt += is_retry && !failover_is_free(call, c) ? RETRY_COST : 0;
    (void)failover_move(call, c);
}

bool failover_try_next(struct call *call, bool is_retry)
{
    const struct candidate *next = failover_pick(call, is_retry);

    if (next == NULL) {
        return false;
    }
    failover_go(call, next, is_retry);
    req_resume(call->req, STEP_AGAIN);
    return true;
}

/* The last resort is a target that was paused when the request arrived, and is about to be back. */
static bool failover_outwaits(struct call *call)
{
    uint64_t us;
    struct candidate *c = failover_pick_paused(call, &us);
    const int64_t ms = c != NULL ? backoff_delay_ms(call, (int64_t)(us / 1000) + 1) : -1;

    if (ms < 0) {
        return false;
    }
    failover_go(call, route_admit(&call->plan, c), true);
    (void)backoff_wait(call, ms);
    return true;
}

static void failover_next(struct call *call)
{
    struct req *r = call->req;
    const struct record_call *last = r->record->calls;
    bool skipped = call->plan.candidates[call->candidate_index].standing == CANDIDATE_SKIPPED;

    if (call->repairs) { /* This is no retry: the same target gets a different request. */
        call->plan.candidates[call->candidate_index].standing = CANDIDATE_OPEN;
        req_resume(r, STEP_AGAIN);
        return;
    }
    failover_note_retry_after(call);
    if (!skipped && call->last_error.http == 504 &&
        strcmp(call->last_error.code, "upstream_timeout") == 0) {
        failover_apply_statuses(call, FAILOVER_STATUS_TIMEOUT);
    }
    if (failover_next_is_worse(call) && retry_outwaits(call)) {
        return;
    }
    if (last != NULL && last->failed && last->number == r->record->attempts) {
        failover_divert(call, failover_pick(call, !skipped));
    }
    if (!failover_try_next(call, !skipped) && !retry_start(call) &&
        (skipped || !failover_outwaits(call))) {
        failover_give_up(call);
        failover_fail(call);
    }
}

void failover_on_attempt_end(struct call *call, enum attempt_end end)
{
    call->attempt = NULL;
    if (call->queue != NULL) {
        (void)call_queue_end_turn(call);
    }
    if (end == ATTEMPT_FAILED || end == ATTEMPT_REFUSED) {
        best_error_offer_last(call, call->plan.candidates[call->candidate_index].standing ==
                                        CANDIDATE_TRIED);
    }
    if (call->hedge != NULL) {
        const struct candidate *c = &call->plan.candidates[call->candidate_index];

        /* The refusal of a response is final, unlike that of sending the request there. */
        if (end == ATTEMPT_OK || end == ATTEMPT_CUT ||
            (end == ATTEMPT_REFUSED && c->standing == CANDIDATE_TRIED)) {
            hedge_end(call);
        } else if (c->standing == CANDIDATE_SKIPPED) {
            hedge_on_refused(call);
        }
    }
    if (failover_move_cheaper(call)) {
        req_resume(call->req, STEP_AGAIN);
        return;
    }
    switch (end) {
    case ATTEMPT_OK:
    case ATTEMPT_CUT:
        break; /* The request ends when its exchange closes. */
    case ATTEMPT_FAILED:
        failover_next(call);
        break;
    case ATTEMPT_REFUSED:
        failover_fail(call);
        break;
    }
}

static void failover_on_writable(struct req *r)
{
    struct call *call = call_of(r);

    if (call->attempt != NULL) {
        attempt_on_writable(call->attempt);
    }
}

/* A response that has begun is aborted. The attempt carries on so that its cost becomes known. */
static bool failover_on_deadline(struct req *r, const struct req_error *e)
{
    struct call *call = call_of(r);

    if (call->attempt == NULL || !r->responded) {
        return false;
    }
    attempt_abort(call->attempt, e->http, e->code, e->message);
    failover_cancel(r);
    return true;
}

static bool failover_is_between_events(struct req *r)
{
    const struct attempt *a = call_of(r)->attempt;

    return a != NULL &&
           (a->sm.state != ATTEMPT_RELAYING ||
            (!a->relay.paused && !a->relay.offloaded && chat_answer_is_between(a->relay.parser)));
}

const struct req_step failover_step = {"failover",
                                       .run = failover_run,
                                       .cancel = failover_cancel,
                                       .on_writable = failover_on_writable,
                                       .on_deadline = failover_on_deadline,
                                       .is_between_events = failover_is_between_events};

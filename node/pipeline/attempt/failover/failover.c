#include "node/pipeline/attempt/failover/failover.h"

#include <string.h>

#include "base/check.h"
#include "base/metrics.h"
#include "node/gov/lease/survey/risk.h"
#include "node/pipeline/attempt/failover/best_error.h"
#include "node/pipeline/attempt/failover/hedge.h"
#include "node/pipeline/attempt/money/rate_limit.h"
#include "node/pipeline/attempt/phase.h"
#include "node/pipeline/attempt/relay/cutoff.h"
#include "node/pipeline/attempt/upstream/target_health.h"
#include "node/pipeline/call/queue.h"
#include "node/pipeline/call/skipped.h"
#include "node/pipeline/request/offload/pure_job.h"

#define FAILOVER_LAST_WAIT_MS 2000 /* A last call waits so long for money that is on its way. */

static void failover_on_timer(struct timer *t);
static bool failover_conclude(struct call *call, enum attempt_end end);

static void failover_look_at(struct call *call, uint64_t until_us)
{
    struct call_queue *q = call_queue_of(call);
    const uint64_t now_us = loop_now_us(call->req->worker->loop);

    timer_stop(&q->timer);
    timer_init(&q->timer, call->req->worker->loop, failover_on_timer);
    timer_start(&q->timer, (until_us - MIN(until_us, now_us) + 999) / 1000);
}

/* --- SEND --- */

/* Incidents show where requests went instead, and so does the request's record. */
static void failover_note_way(struct call *call, const struct candidate *to, bool is_leaving)
{
    struct route_plan *p = &call->plan;
    const struct candidate *from = is_leaving ? call->schedule.current : NULL;

    if (call->schedule.current == NULL && to != &p->candidates[p->preferred]) {
        from = &p->candidates[p->preferred];
        call_note_avoided(call, from);
        from = from->way != HEALTH_FINE ? from : NULL;
    }
    if (from != NULL && !to->is_tried) {
        route_note_diversion(gov_health(call->req->worker->gov), from, to,
                             loop_now_us(call->req->worker->loop));
    }
}

static enum step_result failover_send(struct call *call, struct schedule_move *m)
{
    struct req *r = call->req;
    struct schedule *s = &call->schedule;
    enum step_result next;

    if (m->to->is_tried && s->again == NULL) { /* The delays that were named have passed. */
        call->retry_after_min_s = -1;
        call->retry_after_ms = 0;
    }
    if (s->again == NULL || call->money_until_ms == 0) {
        const uint64_t ms = r->timeout_ms > 1 ? MIN(r->timeout_ms / 2, RISK_WAIT_MS) : RISK_WAIT_MS;

        call->money_until_ms =
            loop_now_ms(r->worker->loop) + (s->is_closed ? MIN(ms, FAILOVER_LAST_WAIT_MS) : ms);
    }
    if (s->again == NULL && call->queue != NULL) {
        (void)call_queue_end_turn(call);
    }
    schedule_commit(s, m, &r->worker->rng, loop_now_us(r->worker->loop));
    call->candidate_index = (unsigned)(m->to - call->plan.candidates);
    if (call->hedge != NULL) {
        hedge_on_send(call);
    }
    next = attempt_start(call, *m->to);
    if (next == STEP_REFUSED) {
        (void)failover_conclude(call, failover_allows_next(&call->last_error) ? ATTEMPT_FAILED
                                                                              : ATTEMPT_REFUSED);
        return STEP_AGAIN;
    }
    if (next == STEP_RESPONDED) {
        (void)failover_conclude(call, ATTEMPT_OK);
    }
    return next;
}

/* --- FAIL --- */

static void failover_note_obstacle(struct call *call, const struct schedule_move *m)
{
    if (m->obstacle == SCHEDULE_NO_TIME) {
        record_why(call->req->record, "A retry would have had to wait too long.");
    } else if (m->obstacle != SCHEDULE_NOTHING) {
        metric_inc(METRIC_retries_refused_total);
        record_why(call->req->record, "%s: retries are limited to 10%% of requests.",
                   m->obstacle == SCHEDULE_NO_MOVE ? "No other target was tried"
                                                   : "It was not retried");
    }
}

void failover_give_up(struct call *call)
{
    const struct schedule_move m = failover_decide(call, &(struct schedule_calls){});

    failover_note_obstacle(call, &m);
}

static enum step_result failover_fail(struct call *call)
{
    const struct req_error *e;

    (void)call_queue_end_turn(call);
    e = cutoff_serve_kept(call) ? NULL : best_error_respond(call);
    if (e == NULL) {
        return STEP_RESPONDED;
    }
    call->req->error = *e;
    return STEP_REFUSED;
}

/* --- WAIT --- */

static enum step_result failover_wait(struct call *call, struct schedule_move *m)
{
    struct req *r = call->req;
    enum req_wait_reason reason = m->is_queued ? REQ_WAIT_QUEUE : REQ_WAIT_RETRY;
    struct req_error full;

    if (!call_queue_enter(call, 0, m->is_queued ? &full : NULL)) {
        record_why(r->record, "%s", full.message);
        return failover_fail(call);
    }
    (void)call_queue_end_turn(call);
    schedule_commit(&call->schedule, m, &r->worker->rng, loop_now_us(r->worker->loop));
    /* A keep-alive would send status 200, and the client would not get the final error's. */
    call->keepalive.is_admitted = false;
    for (size_t i = 0; m->to == NULL && i < call->plan.n; i++) {
        const struct candidate *c = &call->plan.candidates[i];

        reason =
            c->standing == CANDIDATE_BLOCKED && c->block == BLOCK_MONEY ? REQ_WAIT_BUDGET : reason;
    }
    failover_look_at(call, m->until_us);
    return req_wait(r, reason);
}

static enum step_result failover_run(struct req *r)
{
    struct call *call = call_of(r);
    const struct record_call *last = r->record->calls;
    struct schedule_calls open;
    struct schedule_move m;
    enum step_result next;

    if (call->queue != NULL && call->queue->is_stale &&
        (next = call_queue_resume(call)) != STEP_NEXT) {
        return next;
    }
    hedge_describe(call, &open);
    m = failover_decide(call, &open);
    switch (m.kind) {
    case SCHEDULE_SEND:
        failover_note_way(call, m.to, !call->schedule.was_refused && last != NULL && last->failed);
        return failover_send(call, &m);
    case SCHEDULE_WAIT:
        return failover_wait(call, &m);
    case SCHEDULE_FAIL:
        break;
    }
    failover_note_obstacle(call, &m);
    return failover_fail(call);
}

/* --- beside the current attempt --- */

/* Whether @a waits for a limit, a budget or another request's call. */
static bool failover_is_in_line(const struct attempt *a)
{
    const enum req_wait_reason reason = a->req->log.waits.current;

    return a->sm.state == ATTEMPT_RESERVING &&
           (reason == REQ_WAIT_BUDGET || reason == REQ_WAIT_QUEUE || a->race.joined_us != 0);
}

/* Makes @m in place of @a, which has sent nothing. */
static void failover_withdraw(struct attempt *a, struct schedule_move *m)
{
    struct call *call = a->call;
    struct req *r = a->req;

    record_why(r->record, "It stopped waiting for %.*s, because %s.",
               SLICE_FMT(a->candidate.provider->name),
               a->race.joined_us != 0 ? "the call that it had joined was late"
                                      : "another target had become better");
    failover_note_way(call, m->to, true);
    call->schedule.queued_us = a->permits.since_us;
    call->attempt = NULL;
    attempt_lose(a);
    req_wait_end(r);
    call_queue_leave(call);
    schedule_on_withdrawal(&call->schedule);
    call->queue->is_again = true;
    req_resume(r, failover_send(call, m));
}

static void failover_look_at_line(struct attempt *a)
{
    struct call *call = a->call;
    struct schedule_calls open;
    struct schedule_move m;

    hedge_describe(call, &open);
    if (a->race.joined_us == 0) {
        open.latest = (struct schedule_call){.phase = a->req->log.waits.current == REQ_WAIT_BUDGET
                                                          ? SCHEDULE_FOR_MONEY
                                                          : SCHEDULE_FOR_PERMIT,
                                             .target = target_health_of(a),
                                             .is_last = a->permits.queues == QUEUES_ALL};
    } else if (!hedge_describe_latest(a, &open)) {
        return;
    }
    m = failover_decide(call, &open);
    /* A repair is for its own target. */
    if (m.kind == SCHEDULE_SEND && a->translation.plan == NULL &&
        (a->race.joined_us == 0 || hedge_is_safe(a))) {
        failover_withdraw(a, &m);
        return;
    }
    if (a->terms.rival_may_answer) { /* It is of use for as long as that call is open. */
        call->money_until_ms = loop_now_ms(a->worker->loop) + RISK_WAIT_MS;
    }
    a->terms = failover_terms(call);
    failover_look_at(call, MAX(m.until_us, loop_now_us(a->worker->loop) + SCHEDULE_STEP_US));
}

static void failover_on_timer(struct timer *t)
{
    struct call *call = CONTAINER_OF(t, struct call_queue, timer)->call;
    struct req *r = call->req;

    if (borrow_postpones_timer(r, t)) {
        return;
    }
    if (call->attempt != NULL) {
        if (failover_is_in_line(call->attempt)) {
            failover_look_at_line(call->attempt);
        }
        return;
    }
    if (!r->head_sent && call->hedge == NULL) {
        call->keepalive.output_ms = loop_now_ms(r->worker->loop);
    }
    call_queue_leave(call);
    call->queue->is_stale = true;
    req_resume(r, STEP_AGAIN);
}

void failover_on_wait(struct attempt *a)
{
    struct call *call = a->call;

    if (!failover_is_in_line(a)) {
        call_queue_leave(call);
        return;
    }
    if (a->req->log.waits.current == REQ_WAIT_BUDGET) {
        attempt_limits_return(a);
        a->race.has_waited = true;
    }
    phase_check(a, PHASE_WAITING);
    if (call->queue != NULL && timer_is_running(&call->queue->timer)) {
        return;
    }
    (void)call_queue_enter(call, a->arena.used_bytes + a->translation.own_body.n_bytes, NULL);
    /* Only now is it worth finding out how long a call takes. */
    call->schedule.current->usual_us = target_health_of(a).p80_us;
    a->terms = failover_terms(call);
    permit_hold_leave_by(&a->permits, a->terms.queue_until_us);
    failover_look_at(call, loop_now_us(a->worker->loop) + SCHEDULE_STEP_US);
}

void failover_on_tick(struct attempt *a)
{
    struct call *call = a->call;
    struct schedule_calls open;
    struct schedule_move m;

    hedge_describe(call, &open);
    if (!hedge_describe_latest(a, &open)) {
        return;
    }
    m = failover_decide(call, &open);
    if (m.kind == SCHEDULE_SEND && hedge_is_safe(a)) {
        failover_note_way(call, m.to, true);
        hedge_begin(a, &m);
        req_resume(call->req, failover_send(call, &m));
    }
}

/* --- the end of an attempt --- */

void failover_repeat(struct call *call, bool is_last)
{
    call->schedule.again = call->schedule.current;
    call->money_until_ms = 0;
    if (is_last) {
        schedule_close(&call->schedule);
    }
}

/* The budget's refusal stays the best error, unless its cheaper route has a more useful one. */
static void failover_take_cheaper(struct call *call)
{
    struct schedule *s = &call->schedule;

    call->plan = *call->cheaper;
    call->cheaper = NULL;
    if (call->queue != NULL) {
        call->queue->plan_view = NULL;
    }
    call->candidate_index = 0;
    call->rejection = NULL;
    s->current = s->last_failed = s->again = NULL;
}

/* Returns whether the request needs another move. */
static bool failover_conclude(struct call *call, enum attempt_end end)
{
    struct schedule *s = &call->schedule;
    const struct req_error *e = &call->last_error;
    const bool has_failed = end == ATTEMPT_FAILED || end == ATTEMPT_REFUSED;

    call->attempt = NULL;
    if (call->queue != NULL) {
        call_queue_leave(call);
        (void)call_queue_end_turn(call);
    }
    /* The refusal of a response is final, unlike that of sending the request there. */
    if (call->hedge != NULL && (!has_failed || (end == ATTEMPT_REFUSED && !s->was_refused))) {
        hedge_end(call);
    }
    if (!has_failed) {
        return false; /* The request ends when its exchange closes. */
    }
    best_error_offer_last(call, !s->was_refused);
    if (e->code != NULL && e->retry_after_s >= 0 &&
        (call->retry_after_min_s < 0 || e->retry_after_s < call->retry_after_min_s)) {
        call->retry_after_min_s = e->retry_after_s;
    }
    schedule_on_failure(s, BLOCK_NEVER, 0, loop_now_us(call->req->worker->loop));
    if (call->cheaper != NULL) {
        failover_take_cheaper(call);
    } else if (end == ATTEMPT_REFUSED && call->hedge == NULL) {
        s->again = NULL;
        schedule_close(s);
    } else if (call->repairs != NULL) {
        failover_repeat(call, false);
    } else if (s->was_refused && call->hedge != NULL) {
        hedge_on_refusal(call);
    } else if (!s->was_refused && e->http == 504 && strcmp(e->code, "upstream_timeout") == 0) {
        failover_apply_statuses(call, FAILOVER_STATUS_TIMEOUT);
    }
    return true;
}

void failover_on_attempt_end(struct call *call, enum attempt_end end)
{
    if (failover_conclude(call, end)) {
        req_resume(call->req, STEP_AGAIN);
    }
}

/* --- the step --- */

/* A detached attempt settles by itself. */
static void failover_cancel(struct req *r)
{
    struct call *call = call_of(r);
    struct attempt *a = call->attempt;

    call->attempt = NULL;
    call_queue_cancel(call);
    attempt_on_cancel(r, a);
    if (call->hedge != NULL) {
        hedge_end(call);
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

    if (!r->responded && cutoff_has_kept(call)) {
        pure_job_cancel_read(r);
        borrow_cancel(r);
        failover_cancel(r);
        (void)cutoff_serve_kept(call);
        req_resume(r, STEP_RESPONDED);
        return true;
    }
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

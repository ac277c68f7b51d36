#include "node/pipeline/attempt/attempt.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/check.h"
#include "base/text/format.h"
#include "node/gov/view/models/view_names.h"
#include "node/pipeline/attempt/drain.h"
#include "node/pipeline/attempt/failover/failover.h"
#include "node/pipeline/attempt/failover/hedge.h"
#include "node/pipeline/attempt/money/cost.h"
#include "node/pipeline/attempt/money/rating.h"
#include "node/pipeline/attempt/money/recount.h"
#include "node/pipeline/attempt/money/sizing.h"
#include "node/pipeline/attempt/prepare/repair.h"
#include "node/pipeline/attempt/upstream/late_outcome.h"
#include "node/pipeline/call/queue.h"
#include "node/pipeline/call/skipped.h"
#include "node/pipeline/request/offload/borrow.h"
#include "node/pipeline/request/offload/pure_job.h"
#include "node/pipeline/request/own_token.h"
#include "node/pipeline/request/record/quotes.h"
#include "node/policy/routing/route_quality.h"

/* Peeking returns to sending to retry with another credential, or to fetch another page.
 * Only a standby returns from draining. */
#define TO(s) SM_BIT(ATTEMPT_##s)
static const struct sm_state attempt_states[] = {
    [ATTEMPT_RESERVING] = {"reserving", TO(SENDING) | TO(DONE)},
    [ATTEMPT_SENDING] = {"sending", TO(PEEKING) | TO(DRAINING) | TO(DONE)},
    [ATTEMPT_PEEKING] = {"peeking", TO(SENDING) | TO(RELAYING) | TO(DRAINING) | TO(DONE)},
    [ATTEMPT_RELAYING] = {"relaying", TO(DRAINING) | TO(DONE)},
    [ATTEMPT_DRAINING] = {"draining", TO(PEEKING) | TO(DONE)},
    [ATTEMPT_DONE] = {"done", 0},
};

/* --- errors --- */

static void attempt_error_set(struct attempt *a, int http, const char *code, char *message,
                              const char *why)
{
    struct call *call = a->call;
    struct req *r = a->req;

    call->last_error = (struct req_error){.http = http,
                                          .code = code,
                                          .message = message,
                                          .retry_after_s = -1,
                                          .should_retry = -1,
                                          .logged = true};
    record_why(r->record, "%.*s: %s", SLICE_FMT(a->candidate.provider->name), why);
    attempt_record_failure(a, code, why);
}

void attempt_error(struct attempt *a, int http, const char *code, const char *fmt, ...)
{
    char text[512];
    va_list ap;

    if (a->req == NULL) {
        return; /* The client is gone. */
    }
    va_start(ap, fmt);
    (void)format_text(text, sizeof text, fmt, ap);
    va_end(ap);
    attempt_error_set(a, http, code, arena_strdup(a->req->arena, slice_str(text)), text);
}

void attempt_upstream_error(struct attempt *a, int http, const char *code, const char *fmt, ...)
{
    char text[512];
    va_list ap;

    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    if (a->upstream.late != NULL) {
        late_outcome_set_error(a, code, a->req != NULL ? quotes_for_record(a->req, text) : text);
    }
    if (a->standby != NULL) {
        hedge_note_error(a->standby, http, code, text);
    }
    if (a->req == NULL) {
        return;
    }
    attempt_error_set(a, http, code,
                      arena_printf(a->req->arena, "The provider %.*s failed: %s.",
                                   SLICE_FMT(a->candidate.provider->name), text),
                      text);
    attempt_pass_advice(a, &a->call->last_error);
}

/* --- start and end --- */

struct attempt *attempt_new(struct call *call, struct candidate c)
{
    struct req *r = call->req;
    struct arena arena;
    struct attempt *a;

    arena_init(&arena, loop_arena_pool(r->worker->loop));
    static_assert(offsetof(struct attempt, permits) + sizeof a->permits + _Alignof(struct attempt) >
                      sizeof *a,
                  "a member after it would not be zeroed");
    a = arena_alloc(&arena, sizeof *a);
    /* The members before @provider are all set below. */
    memset((char *)a + offsetof(struct attempt, provider), 0,
           offsetof(struct attempt, permits.path) - offsetof(struct attempt, provider));
    a->borrowed = a->then = NULL;
    a->plan_view = NULL;
    a->permits.path.n = 0;
    a->arena = arena;
    a->worker = r->worker;
    a->req = r;
    a->call = call;
    a->api = call->api;
    sm_init(&a->sm, "attempt", attempt_states, ATTEMPT_RESERVING);
    a->step = r->worker->pipeline->attempt_steps;
    a->view = view_ref(r->view);
    if (call->queue != NULL && call->queue->plan_view != NULL) {
        a->plan_view = view_ref(call->queue->plan_view);
    }
    a->candidate = c;
    a->candidate.model = arena_slice(&a->arena, c.model);
    a->dialect = c.dialect;
    a->provider =
        c.provider->spec.dialect == SPEC_DIALECT_SIM ? NULL : provider_by_dialect(c.dialect);
    a->stream = call->facts->stream;
    a->byok = call->byok;
    a->own_token = a->byok && own_token_is_bearer(r, c.provider);
    a->translation.plan = call->repairs;
    call->repairs = NULL;
    a->translation.scan = call->scan;
    a->translation.facts = call->facts;
    a->translation.body = &r->body.data;
    a->long_cache = call->facts->long_cache;
    a->admission.searches = a->dialect == DIALECT_OPENAI && call->facts->hosted_tools;
    a->relay.hide_usage = a->dialect == DIALECT_OPENAI && a->dialect == r->dialect &&
                          !call->facts->include_usage && !call->include_cost;
    a->price = cost_model_asked(a);
    rating_begin(a);
    if (view_price_is_of_family(a->price)) {
        record_why(r->record, "The model has no known price, so it costs the highest of %.*s.",
                   SLICE_FMT(a->price->same_as));
    }
    attempt_set_billing(a, call->billing,
                        call_is_passthrough(call) ? call->facts->max_output * call->facts->n : 0);
    a->relay.hold_document = call->buffers_document;
    chunkq_init(&a->relay.piece);
    chunkq_init(&a->relay.hold);
    chunkq_init(&a->translation.own_body);
    chunkq_init(&a->relay.last);
    chunkq_init(&a->relay.untranslated);
    frames_init(&a->translation.frames);
    timer_init(&a->upstream.timer, a->worker->loop, NULL);
    timer_init(&a->drain_timer, a->worker->loop, attempt_drain_check);
    return a;
}

void attempt_count_time(struct attempt *a)
{
    if (a->req->log.sent_us > 0) {
        a->req->log.upstream_us += loop_now_us(a->worker->loop) - a->req->log.sent_us;
        a->req->log.sent_us = 0;
    }
}

void attempt_free(struct attempt *a)
{
    struct req_worker *w = a->worker;
    struct arena arena = a->arena;

    ASSERT(a->reservation.open == NULL);
    ASSERT(a->reservation.pending == NULL);
    attempt_verdict_end(a);
    if (a->req != NULL) {
        attempt_record_call(a);
        attempt_count_time(a);
    } else if (a->upstream.late != NULL) {
        late_outcome_end(a);
    }
    if (a->upstream.sim_alive != NULL) {
        *a->upstream.sim_alive = false;
    }
    if (a->estimate.stored_key != 0 && a->relay.parser != NULL) {
        estimate_remember_stored(a);
    }
    delivery_end(a, false);
    chat_answer_free(a->delivery.reader);
    sizing_end(a);
    if (a->reservation.recount != NULL) {
        recount_end(a);
    }
    attempt_translate_end(a);
    permit_hold_end(&a->permits, NULL);
    RESPONSE_FILTER_EACH (it, a, end) {
        it->filter->end(it->state);
    }
    attempt_upstream_end(a);
    attempt_relay_end(a);
    req_late_cost_end(&a->late, w);
    sm_move(&a->sm, ATTEMPT_DONE);
    if (a->is_drain) {
        drain_end(a);
    }
    timer_stop(&a->drain_timer);
    view_unref(a->view);
    if (a->plan_view != NULL) {
        view_unref(a->plan_view);
    }
    arena_deinit(&arena); /* This frees @a. */
    req_worker_check_idle(w);
}

void *response_filter_add(struct attempt *a, const struct response_filter *filter, size_t size)
{
    struct response_filter_link *link = arena_zalloc(&a->arena, sizeof *link + size);

    link->filter = filter;
    link->next = a->filters;
    a->filters = link;
    return link->state;
}

void *response_filter_state(const struct attempt *a, const struct response_filter *filter)
{
    for (struct response_filter_link *it = a->filters; it != NULL; it = it->next) {
        if (it->filter == filter) {
            return it->state;
        }
    }
    return NULL;
}

static enum step_result attempt_walk(struct attempt *a, enum step_result next)
{
    while (next <= STEP_AGAIN) {
        a->step += next == STEP_NEXT;
        next = a->step->run(a);
    }
    if (next == STEP_WAIT && a->req != NULL && !borrow_is_pending(a->req)) {
        chat_scan_trim(a->req->body.scan);
        chat_scan_trim(a->translation.own_scan);
    }
    if (next == STEP_WAIT && a->req != NULL && !borrow_is_pending(a->req) &&
        (a->call->queue != NULL || a->req->log.waits.current != REQ_WAIT_NONE)) {
        failover_on_wait(a);
    }
    if (next != STEP_WAIT && a->reservation.open != NULL) { /* The request will not be sent. */
        attempt_settle(a, CHARGE_NOTHING, next == STEP_REFUSED);
    }
    return next;
}

void attempt_resume(struct attempt *a, enum step_result next)
{
    if (next != STEP_WAIT && a->req != NULL) {
        req_wait_end(a->req);
    }
    switch (attempt_walk(a, next)) {
    case STEP_REFUSED:
        if (a->is_withdrawn) {
            attempt_withdraw(a);
            break;
        }
        attempt_finish(a, failover_allows_next(&a->call->last_error) ? ATTEMPT_FAILED
                                                                     : ATTEMPT_REFUSED);
        break;
    case STEP_RESPONDED:
        attempt_finish(a, ATTEMPT_OK);
        break;
    case STEP_WAIT:
        break;
    case STEP_NEXT:
    case STEP_AGAIN:
    case STEP_DONE:
        UNREACHABLE();
    }
}

static void attempt_on_returned(struct req *r, enum step_result next)
{
    struct attempt *a = call_of(r)->attempt;

    attempt_resume(a, next == STEP_NEXT && a->then != NULL ? a->then(a) : next);
}

static enum step_result attempt_yield(struct attempt *a)
{
    a->then = NULL;
    return borrow_yield(a->req, attempt_on_returned);
}

const struct attempt_step attempt_yield_step = {"yield", .run = attempt_yield};

static enum step_result attempt_on_thread(struct req *r)
{
    struct attempt *a = call_of(r)->attempt;

    return a->borrowed(a);
}

enum step_result attempt_borrow_start(struct attempt *a, attempt_fn run, attempt_fn then)
{
    a->borrowed = run;
    a->then = then;
    return borrow_step_start(a->req, &a->arena, attempt_on_thread, attempt_on_returned);
}

void attempt_end_repair(const struct attempt *a)
{
    if (a->call != NULL && a->translation.plan != NULL) {
        repair_on_end(a);
    }
}

enum step_result attempt_start(struct call *call, struct candidate c)
{
    struct req *r = call->req;
    struct attempt *a = attempt_new(call, c);
    enum step_result next;

    if (call->queue != NULL && call->queue->is_again) {
        call->queue->is_again = false;
    } else if (r->record->attempts++ == 0) {
        r->record->chosen = c.why;
    } else {
        record_retry(r->record, r->arena, call->last_error.code, loop_now_us(r->worker->loop));
        call_note_failover(call);
        record_why(r->record, "Then tried %.*s/%.*s%.*s (%s).", SLICE_FMT(c.provider->name),
                   SLICE_FMT(c.model), SLICE_FMT(route_variant_of(&c)),
                   c.why != NULL ? c.why : "again");
        r->log.route_targets = r->log.share = SLICE("");
        r->log.priority = 0;
    }
    if (route_quality_may_lead_to(&c) && call->api->output != CALL_OUTPUT_TOKEN_COUNT) {
        r->log.route_targets = route_quality_marks(&c, r->arena);
    }
    (void)slice_copy_str(c.provider->name, r->record->provider, sizeof r->record->provider);
    (void)slice_copy_str(a->candidate.model, r->record->model, sizeof r->record->model);
    call->attempt = a;
    a->terms = failover_terms(call);
    next = attempt_walk(a, STEP_AGAIN);
    if (next == STEP_REFUSED) {
        failover_on_refusal(a);
    }
    if (next != STEP_WAIT) {
        call->attempt = NULL;
        attempt_end_repair(a);
        attempt_free(a);
    }
    return next;
}

void attempt_finish(struct attempt *a, enum attempt_end end)
{
    struct standby *standby = a->standby;
    struct call *call = a->call;

    if (call != NULL && (end == ATTEMPT_FAILED || end == ATTEMPT_REFUSED)) {
        if (a->sm.state == ATTEMPT_RESERVING || call->last_error.unusable) {
            failover_on_refusal(a);
        } else if (end == ATTEMPT_FAILED) {
            failover_on_failure(a);
        }
    }
    attempt_end_repair(a);
    attempt_free(a);
    if (call != NULL) {
        failover_on_attempt_end(call, end);
    } else if (standby != NULL) {
        hedge_on_standby_end(standby);
    }
}

void attempt_withdraw(struct attempt *a)
{
    struct call *call = a->call;

    ASSERT(call_queue_of(call)->turn == NULL);
    if (a->permits.step == HOLD_TAKEN) {
        call->queue->turn = arena_dup(call->req->arena, &a->permits, sizeof a->permits);
        a->permits.step = HOLD_NONE;
    }
    call_queue_leave(call);
    call->queue->is_stale = call->queue->is_again = true;
    call->repairs = a->translation.plan != NULL
                        ? arena_dup(call->req->arena, a->translation.plan, sizeof *call->repairs)
                        : NULL;
    if (call->repairs == NULL && call_queue_is_paused(call, &a->candidate)) {
        schedule_on_withdrawal(&call->schedule);
    } else {
        call->schedule.again = call->schedule.current;
    }
    call->attempt = NULL;
    attempt_free(a);
    req_resume(call->req, STEP_AGAIN);
}

/* --- hedging --- */

void attempt_lose(struct attempt *a)
{
    a->upstream.has_rival = true;
    attempt_count_time(a);
    attempt_end_repair(a);
    if (a->sm.state == ATTEMPT_RESERVING) {
        pure_job_cancel_read(a->req);
        attempt_cancel_unsent(a);
    } else {
        attempt_detach(a);
    }
}

void attempt_stand_by(struct attempt *a, struct standby *s)
{
    RESPONSE_FILTER_EACH (it, a, on_standby) {
        it->filter->on_standby(it->state);
    }
    a->standby = s;
    attempt_lose(a);
}

void attempt_stand_down(struct attempt *a)
{
    a->standby = NULL;
    attempt_drain_or_close(a, false);
}

void attempt_take_over(struct attempt *a, struct call *call)
{
    a->standby = NULL;
    a->call = call;
    a->req = call->req;
    call->attempt = a;
    call->keepalive.is_admitted = true;
    late_outcome_cancel(a);
    req_late_cost_end(&a->late, a->worker);
    a->late = (struct req_late_cost){.req = NULL};
    a->upstream.verdict = (struct verdict){.outcome = VERDICT_PENDING};
    a->upstream.has_rival = false;
    a->must_drain = false;         /* Only its detaching can have set this; see hedge_is_safe(). */
    attempt_credential_on_head(a); /* The conversation stays with this target. */
    sm_move(&a->sm, ATTEMPT_PEEKING);
}

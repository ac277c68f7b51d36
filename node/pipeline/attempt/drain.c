#include "node/pipeline/attempt/drain.h"

#include "base/metrics.h"
#include "node/pipeline/attempt/failover/failover.h"
#include "node/pipeline/attempt/failover/hedge.h"
#include "node/pipeline/attempt/money/closing.h"
#include "node/pipeline/attempt/money/cost.h"
#include "node/pipeline/attempt/money/recount.h"
#include "node/pipeline/attempt/part_facts.h"
#include "node/pipeline/attempt/phase.h"
#include "node/pipeline/attempt/prepare/memory.h"
#include "node/pipeline/attempt/relay/cutoff.h"
#include "node/pipeline/attempt/upstream/late_outcome.h"
#include "node/pipeline/attempt/upstream/upstream_health.h"
#include "node/pipeline/request/offload/pure_job.h"

/* Keep-alives defeat the idle timeout, so a drain also ends when its request is this old. A model
 * that writes 40 tokens a second finishes 128,000 tokens in that time. */
#define DRAIN_AGE_MS_MAX 3600000

/* --- how many there are --- */

/* Closing a drain would leave its cost in doubt, so their number is bounded by sending fewer calls.
 * A team may have the first number at a target, or the second once its worker has many. */
#define DRAIN_TEAM_MAX     256
#define DRAIN_TEAM_CROWDED 16
#define DRAIN_SLOTS        8192

/* The node's drains. A team's at a target count in two slots, and the lower count is taken, so that
 * a collision of hashes hardly ever blocks another team. */
static _Atomic uint32_t drain_total, drain_counts[2][DRAIN_SLOTS];

static uint64_t drain_hash(uint32_t team, const struct candidate *c)
{
    return slice_hash(c->model, slice_hash(c->provider->name, team));
}

static _Atomic uint32_t *drain_slot(uint64_t hash, unsigned row)
{
    return &drain_counts[row][(hash >> 32 * row) % DRAIN_SLOTS];
}

static void drain_count(struct attempt *a, int change)
{
    const uint64_t hash = drain_hash(a->upstream.health.watch.of.team, &a->candidate);

    a->worker->n_drains += (size_t)change;
    drain_total += (uint32_t)change;
    *drain_slot(hash, 0) += (uint32_t)change;
    *drain_slot(hash, 1) += (uint32_t)change;
}

bool drain_is_full(const struct call *call, const struct candidate *c)
{
    uint32_t most;
    uint64_t hash;

    if (atomic_load_explicit(&drain_total, memory_order_relaxed) < DRAIN_TEAM_MAX) {
        return false;
    }
    most = call->req->worker->n_drains < DRAIN_FETCHES_MAX ? DRAIN_TEAM_MAX : DRAIN_TEAM_CROWDED;
    hash = drain_hash(call_health_scope(call).team, c);
    return *drain_slot(hash, 0) >= most && *drain_slot(hash, 1) >= most;
}

void drain_end(struct attempt *a)
{
    drain_count(a, -1);
}

/* --- reading on --- */

/* Returns whether a response filter, such as the cache, still needs the response. */
static bool attempt_is_wanted(struct attempt *a)
{
    bool wanted = false;

    RESPONSE_FILTER_EACH (it, a, on_client_gone) {
        wanted = it->filter->on_client_gone(it->state) || wanted;
    }
    return wanted;
}

/* Ends a drain early. Unless that stops the billing, the unread rest is in doubt. */
static void attempt_give_up(struct attempt *a)
{
    enum attempt_charge charge = a->must_drain ? CHARGE_BOUND : attempt_cut_charge(a);

    if (a->upstream.probe != NULL) {
        charge = CHARGE_NOTHING; /* The request was refused. */
    }
    attempt_upstream_cancel(a);
    attempt_settle(a, charge, a->worker->idle_cb != NULL); /* A shutdown is our failure. */
    attempt_finish(a, ATTEMPT_CUT);
}

/* A drain normally ends with the response or with the provider's timeouts. */
void attempt_drain_check(struct timer *t)
{
    struct attempt *a = CONTAINER_OF(t, struct attempt, drain_timer);
    uint64_t age_ms = (loop_now_us(a->worker->loop) - a->upstream.sent_us) / 1000;
    bool delays_shutdown = a->worker->idle_cb != NULL;

    if (!attempt_is_wanted(a) && (delays_shutdown || a->upstream.sent_us == 0 ||
                                  age_ms >= DRAIN_AGE_MS_MAX || closing_is_better(a))) {
        attempt_give_up(a);
        return;
    }
    timer_start(t, DRAIN_AFTER_CLIENT_MS);
}

/* The count of the request's memory ends with the request, so its prompt must not stay. */
static void drain_forget_prompt(struct attempt *a)
{
    if (a->upstream.fetch != NULL) {
        fetch_forget_body(a->upstream.fetch);
    }
    attempt_drop_early(a);
    attempt_translate_forget(a);
    attempt_memory_forget(a);
}

static void attempt_drain(struct attempt *a)
{
    if (a->sm.state != ATTEMPT_DRAINING) {
        sm_move(&a->sm, ATTEMPT_DRAINING);
    }
    drain_forget_prompt(a);
    phase_check(a, PHASE_READING);
    a->is_drain = true;
    drain_count(a, 1);
    metric_inc(METRIC_upstream_drained_total);
    timer_start(&a->drain_timer, DRAIN_AFTER_CLIENT_MS);
    chunkq_consume(&a->relay.hold, a->relay.hold.n_bytes);
    attempt_on_writable(a);
    /* Many clients disconnect after the final event. Their cost belongs into their own record, so
     * the end of the body is not awaited. Both ways may free @a. */
    if (a->upstream.fetch != NULL && !a->relay.offloaded && !a->relay.discards &&
        attempt_has_result(a)) {
        attempt_upstream_cancel(a);
        attempt_on_end(a);
    } else {
        relay_borrow_drain(a);
    }
}

void attempt_drain_or_close(struct attempt *a, bool unsent)
{
    if (a->upstream.probe != NULL) { /* Other requests may be waiting for its result. */
        a->must_drain = true;
        attempt_drain(a);
        return;
    }
    unsent = unsent || (a->upstream.fetch != NULL && fetch_is_incomplete(a->upstream.fetch));
    /* Reading on would not change the cost. */
    if (unsent || attempt_is_free(a) || a->reservation.open == NULL) {
        attempt_upstream_cancel(a);
        attempt_settle(a, CHARGE_NOTHING, false);
        attempt_free(a);
        return;
    }
    if (attempt_is_wanted(a) || relay_borrow_is_last(a) || !closing_is_better(a)) {
        attempt_drain(a);
        return;
    }
    attempt_upstream_cancel(a);
    attempt_settle(a, attempt_cut_charge(a), false);
    attempt_free(a);
}

void attempt_cancel_unsent(struct attempt *a)
{
    if (a->step->cancel != NULL) {
        a->step->cancel(a);
    }
    if (a->reservation.open != NULL) {
        attempt_settle(a, CHARGE_NOTHING, false);
    }
    attempt_free(a);
}

/* They lie in a scan, which another request will use. */
static void drain_keep_facts(struct attempt *a)
{
    const struct chat_facts *facts = a->translation.facts;

    a->translation.facts = arena_dup(&a->arena, facts, sizeof *facts);
    if (a->admission.in.chat == facts) {
        a->admission.in.chat = a->translation.facts;
    }
}

static void drain_tell_filters(struct attempt *a)
{
    const struct pipeline *p = a->worker->pipeline;

    for (size_t i = 0; i < p->n_filters; i++) {
        if (p->filters[i]->abandon != NULL) {
            p->filters[i]->abandon(a);
        }
    }
}

void attempt_detach(struct attempt *a)
{
    const struct record_call *calls = a->req->record->calls;
    bool unsent = a->upstream.delayed || a->upstream.signing != NULL ||
                  (a->upstream.fetch != NULL && fetch_is_incomplete(a->upstream.fetch));

    pure_job_cancel_read(a->req);
    borrow_cancel(a->req);
    if (a->sm.state == ATTEMPT_RESERVING) {
        late_outcome_on_unsent(a->req);
        attempt_cancel_unsent(a);
        return;
    }
    if (a->sm.state == ATTEMPT_RELAYING && a->stream && a->reservation.open != NULL &&
        attempt_stream_has_failed(a)) { /* The client has left because of the provider's error. */
        a->req->record->client_left = false;
        attempt_conclude(a, VERDICT_END_CUT, NULL);
        attempt_read_error_event(a);
        attempt_record_stream_error(a);
    }
    if (!a->req->responded && !a->req->record->client_left && cutoff_has_kept(a->call)) {
        a->upstream.has_rival = true; /* The kept response takes its place. */
    }
    permit_hold_free_slots(&a->permits);
    attempt_verdict_on_client_gone(a);
    late_outcome_begin(a);
    attempt_fees_late(a);
    /* Many clients disconnect after the final event, and need no estimate. */
    if (a->reservation.open != NULL && !attempt_is_free(a) && !attempt_has_result(a)) {
        estimate_read_request(a);
    }
    if (a->reservation.open != NULL && !unsent && !a->relay.discards && !a->upstream.has_rival) {
        part_facts_begin(a);
    }
    req_late_cost_begin(&a->late, a->req);
    a->late.call = a->req->record->calls != calls ? a->req->record->calls : NULL;
    a->late.has_rival = a->upstream.has_rival;
    drain_keep_facts(a);
    /* The response is complete, and only a filter or another thread was still working on it. */
    if (a->relay.reviewer != NULL || relay_borrow_is_for_client(a)) {
        (void)attempt_is_wanted(a);
        a->req = NULL;
        a->call = NULL;
        if (a->reservation.open != NULL) {
            attempt_settle(a, attempt_end_charge(a), false);
        }
        attempt_free(a);
        return;
    }
    attempt_bound_late(a);
    closing_on_client_gone(a);
    if (a->reservation.open != NULL && a->reservation.sizing != NULL && !attempt_is_free(a) &&
        !chat_answer_content_sent(a->relay.parser)) {
        recount_begin(a);
    }
    if (!unsent && !a->relay.discards && !a->upstream.has_rival) {
        drain_tell_filters(a);
    }
    a->req = NULL;
    a->call = NULL;
    if (a->standby != NULL) {
        sm_move(&a->sm, ATTEMPT_DRAINING);
        phase_check(a, PHASE_STANDING);
    } else {
        attempt_drain_or_close(a, unsent);
    }
}

void attempt_on_cancel(struct req *r, struct attempt *a)
{
    late_outcome_on_cancel(r, a);
    if (a != NULL) {
        cutoff_on_leave(a);
        attempt_health_on_left(a);
        attempt_detach(a);
    }
}

void attempt_abandon(struct attempt *a, enum attempt_end end)
{
    struct standby *standby = a->standby;
    struct call *call = a->call;

    a->relay.discards = true;
    chunkq_deinit(&a->relay.piece);
    (void)attempt_is_wanted(a);
    if (call != NULL) {
        if (end == ATTEMPT_FAILED) {
            failover_on_failure(a);
        }
        attempt_count_time(a);
        attempt_end_repair(a);
        attempt_detach(a);
        failover_on_attempt_end(call, end);
    } else if (standby != NULL) {
        attempt_stand_down(a);
        hedge_on_standby_end(standby);
    } else if (closing_is_better(a)) {
        attempt_give_up(a);
    }
}

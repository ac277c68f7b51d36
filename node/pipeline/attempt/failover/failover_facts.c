/* What the scheduler knows of the client and the candidates, and what budgets and limits know of
 * the plan. */
#include "base/http/status_lists.h"
#include "node/pipeline/attempt/drain.h"
#include "node/pipeline/attempt/failover/failover.h"
#include "node/pipeline/attempt/failover/hedge.h"
#include "node/pipeline/attempt/failover/rejection.h"
#include "node/pipeline/call/queue.h"
#include "node/pipeline/request/declared.h"
#include "node/policy/routing/route_terms.h"

/* Of a client that leaves later, the length of a call matters only once the request waits. */
#define FAILOVER_SOON_US 240000000

/* A declared timeout begins anew with each byte, so keep-alives postpone it. */
static void failover_look_at_client(struct call *call, uint64_t now_us)
{
    struct req *r = call->req;
    struct schedule *s = &call->schedule;
    const uint64_t declared_us =
        declared_timeout_ms(&exchange_request(r->exchange)->headers) * 1000;

    s->needs_retries = r->head_sent;
    s->usual_most_us = call->facts->stream ? r->worker->quiet_ms * 1000 : 0;
    s->timeout_us = declared_us;
    s->leaves_us = UINT64_MAX;
    if (declared_us > 0) {
        s->leaves_us = (r->head_sent ? now_us : r->record->started_us) + declared_us;
    }
    if (r->timeout_ms > 0 && r->deadline.at_ms * 1000 < s->leaves_us) {
        s->leaves_us = r->deadline.at_ms * 1000;
        s->timeout_us = r->timeout_ms * 1000;
    }
}

/* @open is the candidate of the request's earliest open call, or NULL. */
static void failover_look_at_plan(struct call *call, const struct candidate *open, uint64_t now_us)
{
    const struct route_plan *p = &call->plan;

    for (struct candidate *c = p->candidates; c < p->candidates + p->n; c++) {
        c->is_crowded = drain_is_full(call, c);
        c->likeness = (uint8_t)rejection_likeness(call, c);
        /* The queue is for the operator's account. */
        c->queue_us = call->byok ? 0 : call_queue_ms(call, c->provider, true) * 1000;
        c->is_other = open != NULL && c->group >= open->group &&
                      !route_is_same_model(call->req->view, open, c);
        c->is_unlisted =
            open != NULL && !status_lists_allow(p->statuses, p->n_statuses, open->entry, c->entry,
                                                FAILOVER_STATUS_TIMEOUT);
    }
    call->schedule.is_move_free = call->last_error.unusable || rejection_is_current(call);
    schedule_refresh(&call->schedule, now_us);
}

struct schedule_move failover_decide(struct call *call, const struct schedule_calls *open)
{
    const uint64_t now_us = loop_now_us(call->req->worker->loop);
    const struct candidate *first = call->plan.candidates;
    struct schedule *s = &call->schedule;

    failover_look_at_client(call, now_us);
    if (call->hedge != NULL) {
        failover_look_at_plan(call, hedge_first_candidate(call), now_us);
    } else if (open->latest.phase == SCHEDULE_SENT) {
        failover_look_at_plan(call, s->current, now_us);
    } else if (s->current != NULL || call->queue != NULL || first->standing != CANDIDATE_OPEN ||
               first->is_out || drain_is_full(call, first) ||
               s->leaves_us < now_us + FAILOVER_SOON_US) {
        failover_look_at_plan(call, NULL, now_us); /* Otherwise routing has just looked. */
    }
    return schedule_next(s, open, now_us);
}

static const struct candidate *failover_fallback(const struct call *call, bool is_skipped)
{
    return schedule_fallback(&call->schedule, is_skipped, call->hedge != NULL,
                             loop_now_us(call->req->worker->loop));
}

struct attempt_terms failover_terms(struct call *call)
{
    const struct schedule *s = &call->schedule;
    const struct candidate *next = failover_fallback(call, true);
    const uint64_t last_us = schedule_last_us(s, s->current);

    return (struct attempt_terms){.has_fallback = next != NULL,
                                  .is_last = next == NULL || (next->is_out && !s->current->is_out),
                                  .is_race = call->hedge != NULL,
                                  .rival_may_answer =
                                      call->hedge != NULL && hedge_may_be_answered(call),
                                  .wait_until_ms = MIN(call->money_until_ms, last_us / 1000),
                                  .queue_until_us = last_us};
}

bool failover_has_next(const struct call *call)
{
    return failover_fallback(call, true) != NULL;
}

bool failover_may_retry(struct call *call)
{
    failover_look_at_plan(call, call->hedge != NULL ? hedge_first_candidate(call) : NULL,
                          loop_now_us(call->req->worker->loop));
    return failover_fallback(call, false) != NULL;
}

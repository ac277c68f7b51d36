#include "node/pipeline/call/queue.h"

#include "node/gov/view/view_permits.h"
#include "node/pipeline/call/backoff.h"
#include "node/pipeline/request/validity.h"

#define QUEUE_FIRST_MS  250u /* The shortest wait after a 429. */
#define QUEUE_DOUBLINGS 4
#define QUEUE_SPREAD    10 /* Requests come back over this part of a pause, not all at its end. */

struct call_queue *call_queue_of(struct call *call)
{
    if (call->queue == NULL) {
        call->queue = arena_zalloc(call->req->arena, sizeof *call->queue);
    }
    return call->queue;
}

uint64_t call_queue_ms(const struct call *call, const struct view_provider *p, bool is_last)
{
    const uint64_t share_ms =
        p->spec.shares.n > 0 ? view_share_find(p, call->req->caller.key)->queue_ms : 0;

    return is_last && p->spec.queue_ms > share_ms ? p->spec.queue_ms : share_ms;
}

void call_queue_note(struct call *call, uint64_t since_us, uint64_t queue_ms)
{
    struct call_queue *q = call_queue_of(call);

    q->since_us = q->since_us != 0 ? q->since_us : since_us;
    if (queue_ms > 0 && q->since_us + queue_ms * 1000 > q->until_us) {
        q->until_us = q->since_us + queue_ms * 1000;
    }
}

void call_queue_leave(struct call *call)
{
    if (call->queue != NULL && call->queue->memory.bytes > 0) {
        body_hold_release(&call->queue->memory, call->req->worker);
    }
}

bool call_queue_end_turn(struct call *call)
{
    struct permit_hold *turn = call->queue != NULL ? call->queue->turn : NULL;

    if (turn != NULL) {
        call->queue->turn = NULL;
        permit_hold_end(turn, NULL);
    }
    return turn != NULL;
}

/* --- a provider's own 429 --- */

/* Returns what is left of @queue_ms and of the request's own time. */
static int64_t queue_left_ms(const struct call *call, uint64_t queue_ms)
{
    struct req *r = call->req;
    const int64_t now_us = (int64_t)loop_now_us(r->worker->loop);
    int64_t ms = (int64_t)queue_ms;

    if (call->queue != NULL && call->queue->since_us != 0) {
        ms -= (now_us - (int64_t)call->queue->since_us) / 1000;
    }
    return timer_is_running(&r->deadline)
               ? (int64_t)i128_min(ms, (int64_t)r->deadline.at_ms - now_us / 1000)
               : ms;
}

/* The queue is for the operator's account. */
bool call_queue_fits(const struct call *call, uint64_t queue_ms, int64_t least_ms)
{
    return !call->byok && i128_max(least_ms, QUEUE_FIRST_MS) < queue_left_ms(call, queue_ms);
}

int64_t call_queue_pause_ms(const struct call *call, const struct candidate *c)
{
    const struct req_worker *w = call->req->worker;
    const struct health_record *r = health_find_variant(gov_health(w->gov), c->provider->name,
                                                        c->model, route_variant_of(c), false);
    const uint64_t us =
        r != NULL ? health_age(loop_now_us(w->loop), atomic_load(&r->cool_until_us)) : 0;
    const int64_t ms = (int64_t)(us / 1000) + 1;

    return us > 0 && call_queue_fits(call, call_queue_ms(call, c->provider, true), ms) ? ms : -1;
}

static int64_t queue_delay_ms(const struct call *call, uint64_t queue_ms, int64_t least_ms)
{
    const int64_t step_ms = QUEUE_FIRST_MS << i128_min(call->queue->n_pauses, QUEUE_DOUBLINGS);
    const uint64_t spread_ms = (uint64_t)i128_max(step_ms, least_ms / QUEUE_SPREAD);

    return (int64_t)i128_min(
        i128_max(least_ms, step_ms) + rng_below(&call->req->worker->rng, spread_ms),
        (i128_max(least_ms, QUEUE_FIRST_MS) + queue_left_ms(call, queue_ms)) / 2);
}

bool call_queue_sleep(struct call *call, uint64_t queue_ms, int64_t least_ms)
{
    struct req *r = call->req;
    struct req_error full;

    if (!call_queue_fits(call, queue_ms, least_ms)) {
        return false;
    }
    if (!body_memory_queue(r, &call_queue_of(call)->memory, 0, &full)) {
        record_why(r->record, "%s", full.message);
        return false;
    }
    (void)call_queue_end_turn(call);
    call_queue_note(call, loop_now_us(r->worker->loop), queue_ms);
    backoff_sleep(call, queue_delay_ms(call, queue_ms, least_ms), REQ_WAIT_QUEUE);
    call->queue->n_pauses++;
    return true;
}

/* --- after a wait --- */

enum step_result call_queue_resume(struct call *call)
{
    struct call_queue *q = call->queue;
    struct req *r = call->req;
    enum step_result next = STEP_NEXT;

    if (call->hedge == NULL) { /* Otherwise it has been sent already, and may be answered. */
        if (validity_of(r, gov_view(r->worker->gov)).state == VALIDITY_ENDED) {
            return req_fail(r, 401, "key_revoked", VALIDITY_ENDED_WAITING);
        }
        q->plan_view = q->plan_view != NULL ? q->plan_view : r->view;
        next = req_renew(r) ? req_each_step.run(r) : STEP_REFUSED;
    }
    q->is_stale = next != STEP_NEXT;
    return next;
}

void call_queue_cancel(struct call *call)
{
    if (call->queue != NULL && call->queue->is_stale && call->req->step_state != NULL) {
        req_each_step.cancel(call->req);
    }
    call_queue_leave(call);
    (void)call_queue_end_turn(call);
}

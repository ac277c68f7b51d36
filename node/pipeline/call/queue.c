#include "node/pipeline/call/queue.h"

#include "node/gov/view/view_permits.h"
#include "node/pipeline/request/validity.h"

struct call_queue *call_queue_of(struct call *call)
{
    if (call->queue == NULL) {
        call->queue = arena_zalloc(call->req->arena, sizeof *call->queue);
        call->queue->call = call;
        timer_init(&call->queue->timer, call->req->worker->loop, NULL);
    }
    return call->queue;
}

uint64_t call_queue_ms(const struct call *call, const struct view_provider *p, bool is_last)
{
    const uint64_t share_ms =
        p->spec.shares.n > 0 ? view_share_find(p, call->req->caller.key)->queue_ms : 0;

    return is_last && p->spec.queue_ms > share_ms ? p->spec.queue_ms : share_ms;
}

bool call_queue_is_paused(const struct call *call, const struct candidate *c)
{
    const struct health_record *r =
        call->schedule.health != NULL && c->way != HEALTH_COOLING
            ? health_find_variant(call->schedule.health, c->provider->name, c->model,
                                  route_variant_of(c), false)
            : NULL;

    return r != NULL && atomic_load(&r->cool_until_us) > loop_now_us(call->req->worker->loop);
}

bool call_queue_enter(struct call *call, uint64_t more, struct req_error *ret_full)
{
    struct body_hold *memory = &call_queue_of(call)->memory;

    return memory->bytes > 0 || body_memory_queue(call->req, memory, more, ret_full);
}

void call_queue_leave(struct call *call)
{
    if (call->queue == NULL) {
        return;
    }
    timer_stop(&call->queue->timer);
    if (call->queue->memory.bytes > 0) {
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

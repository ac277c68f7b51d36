#include "node/endpoints/system/key_report.h"

#include <stdatomic.h>

#include "base/capacity/memory_budget.h"
#include "base/mem.h"

#define KEY_REPORT_QUEUE_MS 30000
#define KEY_REPORT_SLOTS    4

static _Atomic bool key_report_slots[KEY_REPORT_SLOTS];

static void key_report_try(struct timer *t)
{
    struct key_report *p = CONTAINER_OF(t, struct key_report, timer);

    if (loop_now_ms(p->worker->loop) - p->began_ms > KEY_REPORT_QUEUE_MS) {
        req_resume(p->req, req_fail(p->req, 503, "overloaded",
                                    "Too many such reports are running. Retry shortly."));
        mem_free(p);
        return;
    }
    if (atomic_exchange(p->slot, true)) {
        timer_start(t, 1 + rng_below(&p->worker->rng, KEY_REPORT_POLL_MS));
        return;
    }
    p->query = (struct trace_query){.by = p->worker->finder,
                                    .reply = p->worker->mailbox,
                                    .team = p->req->caller.key->spec.team};
    p->worker->n_background++;
    p->on_turn(p);
}

static enum step_result key_report_run(struct req *r)
{
    timer_start(&((struct key_report *)r->ctx)->timer, 1);
    return STEP_WAIT;
}

static void key_report_cancel(struct req *r)
{
    struct key_report *p = r->ctx;

    p->req = NULL;
    if (timer_is_running(&p->timer)) {
        timer_stop(&p->timer);
        mem_free(p);
    } else if (p->query.done != NULL) {
        trace_query_cancel(&p->query);
    }
}

enum step_result key_report_begin(struct req *r, struct key_report *p,
                                  void (*on_turn)(struct key_report *p))
{
    static const struct req_step step = {"report", .run = key_report_run,
                                         .cancel = key_report_cancel};
    const size_t slot = slice_hash(r->caller.key->spec.team, 0) % memory_scaled(KEY_REPORT_SLOTS);

    *p = (struct key_report){.req = r,
                             .worker = r->worker,
                             .began_ms = loop_now_ms(r->worker->loop),
                             .on_turn = on_turn,
                             .slot = &key_report_slots[slot]};
    timer_init(&p->timer, r->worker->loop, key_report_try);
    r->ctx = p;
    return req_continue_with(r, &step);
}

enum step_result key_report_respond(struct req *r, struct buf *json)
{
    struct headers h;

    headers_init(&h, r->arena);
    headers_add_static(&h, SLICE("cache-control"), SLICE("no-store"));
    return req_respond_json(r, 200, &h, json);
}

void key_report_end_turn(struct key_report *p, uint64_t again_ms)
{
    struct req_worker *worker = p->worker;

    atomic_store(p->slot, false);
    if (again_ms > 0) {
        timer_start(&p->timer, again_ms);
    } else {
        mem_free(p);
    }
    worker->n_background--;
    req_worker_check_idle(worker);
}

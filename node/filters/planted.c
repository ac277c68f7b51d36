/* Mistakes that the author of a filter could make. Tests switch them on (base/plant.h) to show
 * that they would be found. A release has none of them. */
#include "base/mem.h"
#include "base/plant.h"
#include "node/filters/filters.h"
#include "node/pipeline/request/offload/borrow.h"

#ifdef Q_PLANT

struct planted_task {
    struct loop_task task;
    struct req *req;
};

static void planted_use_request(struct loop_task *t)
{
    struct planted_task *p = (struct planted_task *)t;

    p->req->responded = true;
    mem_free(p);
}

static void planted_end(void *state)
{
    struct planted_task *p = mem_alloc(sizeof *p);

    p->req = *(struct req **)state;
    loop_task_init(&p->task, planted_use_request);
    loop_at_next_turn(p->req->worker->loop, &p->task);
}

static enum step_result planted_start_timer(struct req *r)
{
    timer_start(&r->deadline, 60000);
    return STEP_NEXT;
}

/* Far more levels than any stack has room for. */
static size_t planted_recurse(volatile char *outer, size_t depth)
{
    volatile char room[1024] = {0};

    room[0] = outer[0];
    return depth == 0 ? 0 : planted_recurse(room, depth - 1) + (size_t)room[0];
}

static enum step_result planted_run(struct req *r)
{
    if (PLANTED(stack_overflow)) {
        return planted_recurse(r->id, INT32_MAX) > 0 ? STEP_NEXT : STEP_AGAIN;
    }
    if (PLANTED(refusal_without_error)) {
        return STEP_REFUSED;
    }
    if (PLANTED(request_used_after_end)) {
        *(struct req **)filter_attach(r, &planted_filter, sizeof(struct req *)) = r;
    }
    return PLANTED(timer_in_borrowed_step)
               ? borrow_step(r, r->body.data.n_bytes, planted_start_timer, req_resume)
               : STEP_NEXT;
}

const struct filter planted_filter = {"planted", .resolve.run = planted_run, .end = planted_end};

#endif

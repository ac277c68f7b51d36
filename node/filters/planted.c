/* Two mistakes that the author of a filter could make. Tests switch them on (base/plant.h) to show
 * that they would be found. A release has neither. */
#include "base/mem.h"
#include "base/plant.h"
#include "node/filters/filters.h"
#include "node/pipeline/request/borrow.h"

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

static enum step_result planted_run(struct req *r)
{
    if (PLANTED(request_used_after_end)) {
        *(struct req **)filter_attach(r, &planted_filter, sizeof(struct req *)) = r;
    }
    return PLANTED(timer_in_borrowed_step)
               ? borrow_step(r, r->body.data.n_bytes, planted_start_timer, req_resume)
               : STEP_NEXT;
}

const struct filter planted_filter = {"planted", .resolve.run = planted_run, .end = planted_end};

#endif

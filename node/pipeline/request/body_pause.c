#include "node/pipeline/request/body_pause.h"

#include "base/check.h"

#define PAUSE_BYTES_MIN (768u << 10)

struct body_pause {
    struct loop_task task;
    struct req *req;
    void (*resume)(struct req *r);
};

static void pause_on_turn(struct loop_task *t)
{
    const struct body_pause *p = CONTAINER_OF(t, struct body_pause, task);

    p->req->body.pause = NULL;
    p->resume(p->req);
}

enum step_result body_pause_always(struct req *r, void (*resume)(struct req *r))
{
    struct body_pause *p = r->body.pause = arena_alloc(r->arena, sizeof *p);

    p->req = r;
    p->resume = resume;
    loop_task_init(&p->task, pause_on_turn);
    loop_at_next_turn(r->worker->loop, &p->task);
    return STEP_WAIT;
}

enum step_result body_pause_start(struct req *r, void (*resume)(struct req *r))
{
    return r->body.data.n_bytes < PAUSE_BYTES_MIN ? STEP_NEXT : body_pause_always(r, resume);
}

void body_pause_cancel(struct req *r)
{
    if (r->body.pause != NULL) {
        loop_task_cancel(&r->body.pause->task);
        r->body.pause = NULL;
    }
}

static void pause_resume(struct req *r)
{
    req_resume(r, STEP_NEXT);
}

static enum step_result pause_run(struct req *r)
{
    return body_pause_start(r, pause_resume);
}

const struct req_step body_pause_step = {"pause", .run = pause_run};

#include "node/pipeline/request/body_step.h"

#include "node/pipeline/request/body_pause.h"
#include "node/pipeline/request/body_work.h"

struct body_step {
    struct req *req;
    enum step_result (*run)(struct req *r);
    void (*resume)(struct req *r, enum step_result next);
    enum step_result next;
    struct req_error error;
};

/* The error is set aside, because a deadline may fail the request in place of the result. */
static void step_on_thread(void *step, struct arena *unused)
{
    struct body_step *s = step;

    (void)unused;
    s->next = s->run(s->req);
    s->error = s->req->error;
    s->req->error = (struct req_error){0};
}

static void step_on_done(void *step)
{
    const struct body_step *s = step;

    s->req->body.step = NULL;
    s->req->error = s->error;
    s->resume(s->req, s->next);
}

static void step_after_pause(struct req *r)
{
    const struct body_work w = {
        .bytes = SIZE_MAX, .run = step_on_thread, .done = step_on_done, .owner = r->body.step};

    if (body_work_run(r, &w)) {
        step_on_done(w.owner);
    }
}

/* The thread starts after a pause, because the drivers still use the request when a step has
 * returned. The pause also keeps the skeletons for the next step. */
enum step_result body_step_start(struct req *r, enum step_result (*run)(struct req *r),
                                 void (*resume)(struct req *r, enum step_result next))
{
    const struct body_step s = {
        .req = r, .run = run, .resume = resume != NULL ? resume : req_resume};

    r->body.step = arena_dup(r->arena, &s, sizeof s);
    return body_pause_always(r, step_after_pause);
}

bool body_step_is_pending(const struct req *r)
{
    return r->body.step != NULL && body_work_is_pending(r);
}

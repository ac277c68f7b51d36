#include "node/pipeline/request/body_work.h"

#include "base/check.h"

struct work_job {
    struct body_job job;
    struct req *req;
    struct body_work work;
    /* The pools of the two arenas are the worker's, so the arenas do without them meanwhile. */
    struct arena_pool *req_pool, *work_pool;
    uint64_t began_us;
    uint64_t now_ms; /* The loop's clocks are only for its own thread. */
    int64_t wall_ms;
    void (*end)(struct req *r); /* Set by body_work_delays(). */
};

static void work_on_thread(struct body_job *job)
{
    const struct work_job *j = (struct work_job *)job;

    block_lend_begin();
    j->work.run(j->work.owner, &job->arena);
    block_lend_end();
}

static void work_on_done(struct body_job *job)
{
    const struct work_job *j = (struct work_job *)job;
    const struct body_work w = j->work;
    void (*end)(struct req * r) = j->end;
    struct req *r = j->req;

    body_work_cancel(r);
    if (end != NULL) {
        end(r);
    } else {
        w.done(w.owner);
    }
}

bool body_work_run(struct req *r, const struct body_work *w)
{
    static const struct body_job_ops ops = {.run = work_on_thread, .done = work_on_done};
    static const struct chunkq no_body;
    struct arena *arena = w->arena != NULL ? w->arena : r->arena;
    struct work_job *j;

    ASSERT(r->body.work == NULL);
    if (!body_work_is_large(w->bytes)) {
        w->run(w->owner, arena);
        return true;
    }
    j = r->body.work = body_job_new(&ops, sizeof *j, r, &no_body, NULL);
    j->req = r;
    j->work = *w;
    j->work.arena = arena;
    j->req_pool = r->arena->pool;
    j->work_pool = arena->pool;
    r->arena->pool = arena->pool = NULL;
    j->began_us = loop_now_us(r->worker->loop);
    j->now_ms = loop_now_ms(r->worker->loop);
    j->wall_ms = loop_wall_ms(r->worker->loop);
    block_lend_begin();
    if (body_job_start(&j->job, r)) {
        return false;
    }
    body_work_cancel(r);
    return true;
}

uint64_t body_work_now_ms(const struct req *r)
{
    return r->body.work != NULL ? r->body.work->now_ms : loop_now_ms(r->worker->loop);
}

int64_t body_work_wall_ms(const struct req *r)
{
    return r->body.work != NULL ? r->body.work->wall_ms : loop_wall_ms(r->worker->loop);
}

bool body_work_delays(struct req *r, void (*end)(struct req *r))
{
    struct work_job *j = r->body.work;

    if (j == NULL || body_job_withdraw(&j->job)) {
        body_work_cancel(r);
        return false;
    }
    j->end = end;
    if (j->work.stop != NULL) {
        j->work.stop(j->work.owner);
    }
    return true;
}

/* The owner's state may point into the job's arena, even if the result is not wanted. */
void body_work_cancel(struct req *r)
{
    struct work_job *j = r->body.work;

    if (j != NULL) {
        body_job_wait(&j->job);
        block_lend_end();
        r->body.work = NULL;
        r->log.work_us += loop_now_us(r->worker->loop) - j->began_us;
        r->arena->pool = j->req_pool;
        j->work.arena->pool = j->work_pool;
        arena_adopt(j->work.arena, &j->job.arena);
        body_job_release(&j->job);
    }
}

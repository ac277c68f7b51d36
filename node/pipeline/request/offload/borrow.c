#include "node/pipeline/request/offload/borrow.h"

#include "base/check.h"
#include "node/pipeline/request/offload/pure_job.h"

#define POSTPONED_MAX 2 /* The timers for keep-alives and for the first token. */

struct loan {
    struct pure_job job;
    struct req *req;
    struct borrow borrow;
    struct loop_task begin;
    /* The pools of the two arenas are the worker's, so the arenas do without them meanwhile. */
    struct arena_pool *req_pool, *own_pool;
    uint64_t began_us;
    uint64_t now_ms; /* The loop's clocks are only for its own thread. */
    int64_t wall_ms;
    uint64_t now_us;
    struct timer *postponed[POSTPONED_MAX];
    void (*end)(struct req *r);
};

static void loan_on_thread(struct pure_job *job)
{
    const struct loan *l = (struct loan *)job;

    block_lend_begin();
    l->borrow.run(l->borrow.owner, &job->arena);
    block_lend_end();
}

static void loan_on_done(void *loan)
{
    const struct loan *l = loan;
    const struct borrow b = l->borrow;
    void (*end)(struct req *r) = l->end;
    struct req *r = l->req;

    borrow_cancel(r);
    if (end != NULL) {
        end(r);
    } else {
        b.done(b.owner);
    }
}

static void loan_begin(struct loop_task *t)
{
    struct loan *l = CONTAINER_OF(t, struct loan, begin);

    if (l->borrow.run == NULL || !pure_job_start(&l->job, l->req, loan_on_done, l)) {
        loan_on_done(l);
    }
}

/* The thread starts from a task, because the callers still use the request when this returns. */
static void loan_new(struct req *r, const struct borrow *b)
{
    static const struct pure_job_ops ops = {.run = loan_on_thread};
    struct loop *loop = r->worker->loop;
    struct loan *l = r->loan = pure_job_new(&ops, sizeof *l, r, NULL);

    l->req = r;
    l->borrow = *b;
    l->borrow.arena = b->arena != NULL ? b->arena : r->arena;
    l->req_pool = r->arena->pool;
    l->own_pool = l->borrow.arena->pool;
    r->arena->pool = l->borrow.arena->pool = NULL;
    l->began_us = loop_now_us(loop);
    l->now_ms = loop_now_ms(loop);
    l->wall_ms = loop_cluster_ms(loop);
    l->now_us = loop_now_us(loop);
    block_lend_begin();
    loop_task_init(&l->begin, loan_begin);
    (b->run != NULL ? loop_at_turn_end : loop_at_next_turn)(loop, &l->begin);
}

bool borrow_run(struct req *r, const struct borrow *b)
{
    ASSERT(r->loan == NULL);
    if (borrow_is_large(b->bytes)) {
        loan_new(r, b);
        return false;
    }
    b->run(b->owner, b->arena != NULL ? b->arena : r->arena);
    return true;
}

/* --- steps --- */

struct borrowed_step {
    struct req *req;
    borrow_step_fn run;
    borrow_resume_fn resume;
    enum step_result next;
    struct req_error error;
};

/* The error is set aside, because a deadline may fail the request in place of the result. */
static void step_on_thread(void *step, struct arena *unused)
{
    struct borrowed_step *s = step;

    (void)unused;
    s->next = s->run(s->req);
    s->error = s->req->error;
    s->req->error = (struct req_error){0};
}

static void step_on_done(void *step)
{
    const struct borrowed_step *s = step;

    s->req->error = s->error;
    s->resume(s->req, s->next);
}

enum step_result borrow_step_start(struct req *r, struct arena *arena, borrow_step_fn run,
                                   borrow_resume_fn resume)
{
    const struct borrowed_step s = {.req = r, .run = run, .resume = resume, .next = STEP_NEXT};

    ASSERT(r->loan == NULL);
    loan_new(r, &(struct borrow){.run = run != NULL ? step_on_thread : NULL,
                                 .done = step_on_done,
                                 .owner = arena_dup(r->arena, &s, sizeof s),
                                 .arena = arena});
    return STEP_WAIT;
}

/* --- during a loan --- */

uint64_t borrow_now_ms(const struct req *r)
{
    return r->loan != NULL ? r->loan->now_ms : loop_now_ms(r->worker->loop);
}

int64_t borrow_wall_ms(const struct req *r)
{
    return r->loan != NULL ? r->loan->wall_ms : loop_cluster_ms(r->worker->loop);
}

uint64_t borrow_now_us(const struct req *r)
{
    return r->loan != NULL ? r->loan->now_us : loop_now_us(r->worker->loop);
}

bool borrow_postpones_timer(struct req *r, struct timer *t)
{
    struct loan *l = r->loan;
    size_t i = 0;

    if (l == NULL) {
        return false;
    }
    while (l->postponed[i] != NULL && l->postponed[i] != t) {
        i++;
        ASSERT(i < POSTPONED_MAX);
    }
    l->postponed[i] = t;
    return true;
}

bool borrow_postpones_end(struct req *r, void (*end)(struct req *r))
{
    struct loan *l = r->loan;

    if (l == NULL || pure_job_withdraw(&l->job)) {
        borrow_cancel(r);
        return false;
    }
    l->end = end;
    if (l->borrow.stop != NULL) {
        l->borrow.stop(l->borrow.owner);
    }
    return true;
}

/* The owner's state may point into the job's arena, even if the result is not wanted. */
void borrow_cancel(struct req *r)
{
    struct loan *l = r->loan;

    if (l == NULL) {
        return;
    }
    loop_task_cancel(&l->begin);
    pure_job_wait(&l->job);
    block_lend_end();
    r->loan = NULL;
    r->log.work_us += loop_now_us(r->worker->loop) - l->began_us;
    r->arena->pool = l->req_pool;
    l->borrow.arena->pool = l->own_pool;
    arena_adopt(l->borrow.arena, &l->job.arena);
    for (size_t i = 0; i < POSTPONED_MAX && l->postponed[i] != NULL; i++) {
        timer_start(l->postponed[i], 0);
    }
    pure_job_release(&l->job);
}

/* Holds the provider still while a step of the relay has borrowed the request, or waits: it is not
 * read, and its end is deferred. */
#include "base/mem.h"
#include "node/pipeline/attempt/attempt.h"

#define RELAY_WAIT_MS 2

struct relay_borrow {
    struct attempt *attempt;
    const struct relay_step *step;
    struct chunkq *queue;
    /* Other queues may share the blocks of the input, so they wait here while the thread edits a
     * copy. */
    struct chunkq input;
    bool has_run;
    const struct response_error *error;
    struct timer wait_timer;

    bool has_end; /* The end of the fetch has been deferred. */
    struct fetch_failure failure;
    char *why; /* The text of @failure; NULL if the fetch has succeeded. */
    struct loop_task end_task;
};

static void relay_borrow_on_thread(void *owner, struct arena *unused)
{
    struct relay_borrow *w = owner;
    struct block *copy = block_new(w->input.n_bytes);

    (void)unused;
    chunkq_add(w->queue, copy, copy->data, chunkq_peek(&w->input, 0, copy->data, w->input.n_bytes));
    block_unref(copy);
    w->error = w->step->run(w->attempt);
    w->has_run = true;
}

static void relay_borrow_set_pending(struct attempt *a, bool is_pending)
{
    a->relay.offloaded = is_pending;
    if (a->upstream.fetch != NULL && !a->relay.paused) {
        (is_pending ? fetch_pause : fetch_resume)(a->upstream.fetch);
    }
}

static void relay_borrow_on_done(void *owner)
{
    struct relay_borrow *w = owner;

    timer_stop(&w->wait_timer);
    chunkq_deinit(&w->input);
    relay_borrow_set_pending(w->attempt, false);
    if (w->has_end) {
        loop_at_turn_end(w->attempt->worker->loop, &w->end_task);
    }
    w->step->next(w->attempt, w->error);
}

static void relay_borrow_on_end(struct loop_task *t)
{
    struct relay_borrow *w = CONTAINER_OF(t, struct relay_borrow, end_task);

    if (w->attempt->relay.offloaded) {
        return; /* Another step has begun, and will queue this task again. */
    }
    w->has_end = false;
    if (w->why != NULL) {
        attempt_on_fail(w->attempt, &w->failure);
    } else {
        attempt_on_end(w->attempt);
    }
}

static void relay_borrow_on_waited(struct timer *t)
{
    relay_borrow_on_done(CONTAINER_OF(t, struct relay_borrow, wait_timer));
}

static struct relay_borrow *relay_borrow_of(struct attempt *a)
{
    if (a->relay.work == NULL) {
        a->relay.work = arena_zalloc(&a->arena, sizeof *a->relay.work);
        a->relay.work->attempt = a;
        loop_task_init(&a->relay.work->end_task, relay_borrow_on_end);
        timer_init(&a->relay.work->wait_timer, a->worker->loop, relay_borrow_on_waited);
    }
    return a->relay.work;
}

/* Work belongs to a request, and of the sources of a stream only a fetch can be paused. */
static bool relay_borrow_may_wait(const struct attempt *a)
{
    return a->req != NULL && (!a->stream || (a->upstream.sim == NULL && a->api->send == NULL));
}

bool relay_borrow_try(struct attempt *a, const struct relay_step *step, struct chunkq *q,
                      size_t bytes, const struct response_error **ret_error)
{
    struct relay_borrow *w;

    if (!borrow_is_large(bytes) || !relay_borrow_may_wait(a)) {
        *ret_error = step->run(a);
        return true;
    }
    w = relay_borrow_of(a);
    w->step = step;
    w->queue = q;
    w->has_run = false;
    chunkq_move(&w->input, q);
    relay_borrow_set_pending(a, true);
    return borrow_run(a->req, &(struct borrow){.bytes = bytes,
                                               .run = relay_borrow_on_thread,
                                               .done = relay_borrow_on_done,
                                               .owner = w,
                                               .arena = &a->arena});
}

void relay_borrow_wait(struct attempt *a, const struct relay_step *step)
{
    struct relay_borrow *w = relay_borrow_of(a);

    w->step = step;
    w->has_run = true;
    w->error = NULL;
    a->relay.has_paused = true;
    relay_borrow_set_pending(a, true);
    timer_start(&w->wait_timer, RELAY_WAIT_MS);
}

void relay_borrow_defer_end(struct attempt *a, const struct fetch_failure *why)
{
    struct relay_borrow *w = a->relay.work;

    w->has_end = true;
    if (why != NULL) {
        w->failure = *why;
        w->failure.why = w->why = mem_strdup(why->why); /* The step may be using the arena. */
    }
}

void relay_borrow_forget_end(struct attempt *a)
{
    if (a->relay.work != NULL) {
        a->relay.work->has_end = false;
        loop_task_cancel(&a->relay.work->end_task);
    }
}

bool relay_borrow_is_for_client(const struct attempt *a)
{
    return a->relay.offloaded && !a->relay.work->step->drains;
}

bool relay_borrow_is_last(const struct attempt *a)
{
    if (a->relay.work == NULL) {
        return false;
    }
    return a->upstream.fetch != NULL ? fetch_has_ended(a->upstream.fetch)
                                     : a->relay.offloaded || a->relay.work->has_end;
}

void relay_borrow_drain(struct attempt *a)
{
    struct relay_borrow *w = a->relay.work;

    if (!a->relay.offloaded) {
        return;
    }
    if (!w->has_run) {
        relay_borrow_on_thread(w, NULL);
    }
    relay_borrow_on_done(w);
}

void relay_borrow_end(struct attempt *a)
{
    struct relay_borrow *w = a->relay.work;

    if (w != NULL) {
        timer_stop(&w->wait_timer);
        loop_task_cancel(&w->end_task);
        chunkq_deinit(&w->input);
        mem_free(w->why);
    }
}

#include "node/gov/lease/worker_call.h"

#include "base/mem.h"
#include "node/gov/lease/worker.h"

void *worker_call_new(struct gov_worker *w, size_t size)
{
    struct worker_call *c = mem_zalloc(size);

    c->gov = w->gov;
    c->worker = w;
    arena_init(&c->arena, NULL);
    return c;
}

static void worker_call_on_raft(struct letter *l)
{
    struct worker_call *c = CONTAINER_OF(l, struct worker_call, letter);

    c->run(c);
}

void worker_call_start(struct worker_call *c, worker_call_cb run, worker_call_cb reply)
{
    c->run = run;
    c->reply = reply;
    c->letter.deliver = worker_call_on_raft;
    c->worker->n_eaches++;
    mailbox_send(c->worker->shared->mailbox, &c->letter);
}

/* The count falls after the reply, which may start another call. */
static void worker_call_on_worker(struct letter *l)
{
    struct worker_call *c = CONTAINER_OF(l, struct worker_call, letter);
    struct gov_worker *w = c->worker;

    if (c->reply != NULL) {
        c->reply(c);
    }
    if (c->deinit != NULL) {
        c->deinit(c);
    }
    arena_deinit(&c->arena);
    mem_free(c);
    w->n_eaches--;
    worker_maybe_closed(w);
}

void worker_call_return(struct worker_call *c)
{
    c->letter.deliver = worker_call_on_worker;
    mailbox_send(c->worker->mailbox, &c->letter);
}

void worker_call_cancel(struct worker_call *c)
{
    c->reply = NULL;
}

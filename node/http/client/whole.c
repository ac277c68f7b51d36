#include "node/http/client/whole.h"

#include "base/check.h"
#include "node/http/client/fetch_memory.h"

#define WHOLE_POLL_MS 100 /* How often a wait checks whether it is canceled. */

static void whole_set_outcome(struct whole_fetch *w, int error, const char *why)
{
    w->fetch = NULL;
    w->error = error;
    errmsg_set(&w->why, "%s", why);
}

static void whole_stop(struct whole_fetch *w, int error, const char *why)
{
    fetch_cancel(w->fetch);
    whole_set_outcome(w, error, why);
    w->done(w);
}

static void whole_on_head(struct fetch *f, int status, const struct headers *h)
{
    struct whole_fetch *w = fetch_owner(f);

    w->status = status;
    if (w->on_head != NULL && !w->on_head(w, h)) {
        whole_stop(w, Q_ECANCELED, "the response was not read");
    }
}

static void whole_on_body(struct fetch *f, struct block *block, const char *p, size_t n)
{
    struct whole_fetch *w = fetch_owner(f);

    (void)block;
    /* A job that waits has only one response at a time. */
    if (w->body == NULL || w->waiter != NULL) {
        fetch_memory_keep(f, 0);
    }
    if (w->on_bytes != NULL && !w->on_bytes(w, slice_of(p, n))) {
        whole_stop(w, Q_ECANCELED, "the response was not read to its end");
    } else if (w->body != NULL) {
        buf_add(w->body, p, n);
        if (w->body->full) {
            struct errmsg why;
            errmsg_set(&why, "the response is larger than %zu bytes", w->body->cap);
            whole_stop(w, Q_ETOOBIG, why.text);
        }
    }
}

static void whole_on_end(struct fetch *f)
{
    struct whole_fetch *w = fetch_owner(f);

    whole_set_outcome(w, 0, "");
    w->done(w);
}

static void whole_on_fail(struct fetch *f, const struct fetch_failure *why)
{
    struct whole_fetch *w = fetch_owner(f);

    whole_set_outcome(w, why->status, why->why);
    w->done(w);
}

void whole_fetch_start(struct whole_fetch *w, struct upstream *u, const struct fetch_request *r)
{
    static const struct fetch_ops ops = {.on_head = whole_on_head,
                                         .on_body = whole_on_body,
                                         .on_end = whole_on_end,
                                         .on_fail = whole_on_fail};

    ASSERT(w->fetch == NULL);
    w->status = 0;
    w->fetch = fetch_start(u, r, &ops, w);
}

void whole_fetch_cancel(struct whole_fetch *w, const char *why)
{
    if (w->fetch != NULL) {
        fetch_cancel(w->fetch);
        whole_set_outcome(w, Q_ECANCELED, why);
    }
}

/* --- waiting --- */

static void whole_on_poll(struct timer *t)
{
    loop_stop(t->loop);
}

static void whole_on_done(struct whole_fetch *w)
{
    loop_stop(w->waiter);
}

static void whole_on_closed(void *arg)
{
    struct whole_client *c = arg;

    c->upstream = NULL;
    loop_stop(c->loop);
}

static void whole_client_run(struct whole_client *c)
{
    timer_start(&c->poll, WHOLE_POLL_MS);
    loop_run(c->loop);
    timer_stop(&c->poll);
}

void whole_client_init(struct whole_client *c, struct loop *loop, const _Atomic bool *cancel)
{
    *c = (struct whole_client){.loop = loop, .upstream = upstream_new(loop), .cancel = cancel};
    timer_init(&c->poll, loop, whole_on_poll);
}

void whole_client_deinit(struct whole_client *c)
{
    upstream_close(c->upstream, whole_on_closed, c);
    while (c->upstream != NULL) {
        whole_client_run(c);
    }
}

bool whole_client_is_canceled(const struct whole_client *c)
{
    return c->cancel != NULL && atomic_load(c->cancel);
}

int whole_client_fetch(struct whole_client *c, struct whole_fetch *w, const struct fetch_request *r)
{
    w->done = whole_on_done;
    w->waiter = c->loop;
    whole_fetch_start(w, c->upstream, r);
    while (w->fetch != NULL && !whole_client_is_canceled(c)) {
        whole_client_run(c);
    }
    whole_fetch_cancel(w, "the request was canceled");
    return w->error;
}

void whole_client_sleep(struct whole_client *c, uint64_t ms)
{
    const uint64_t until_ms = loop_now_ms(c->loop) + ms;

    while (loop_now_ms(c->loop) < until_ms && !whole_client_is_canceled(c)) {
        whole_client_run(c);
    }
}

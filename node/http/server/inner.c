#include "node/http/server/inner.h"

#include <string.h>

#include "base/limits.h"
#include "base/mem.h"
#include "node/http/server/session.h"

struct inner {
    struct session session; /* Of this one exchange; the stream is the client's. */
    struct exchange *exchange;
    struct buf answer;
    struct loop_task more, over;
    inner_cb cb;
    void *owner;
    struct slice key; /* inner_own() */
    bool broken;
};

static struct inner *inner_of(struct exchange *e)
{
    return e->proto;
}

static void inner_free(struct inner *i)
{
    loop_task_cancel(&i->more);
    loop_task_cancel(&i->over);
    buf_deinit(&i->answer);
    mem_free(i);
}

/* --- what the exchange asks for --- */

static void inner_nothing(struct exchange *e)
{
    (void)e; /* All of the body is there. */
}

static void inner_respond(struct exchange *e, int status, const struct headers *h, int64_t length)
{
    (void)e;
    (void)status;
    (void)h;
    (void)length;
}

static void inner_send(struct exchange *e)
{
    struct inner *i = inner_of(e);
    size_t n = e->out.n_bytes;
    char *room = buf_reserve(&i->answer, n);

    if (room != NULL) {
        i->answer.n += chunkq_peek(&e->out, 0, room, n);
    }
    chunkq_consume(&e->out, n);
    loop_at_turn_end(i->session.loop, &i->more);
}

static void inner_end(struct exchange *e, const struct headers *trailers)
{
    (void)trailers;
    loop_at_turn_end(inner_of(e)->session.loop, &inner_of(e)->over);
}

static void inner_abort(struct exchange *e)
{
    inner_of(e)->broken = true;
    inner_end(e, NULL);
}

static const struct session_ops inner_ops = {.pause = inner_nothing,
                                             .resume = inner_nothing,
                                             .wants_body = inner_nothing,
                                             .respond = inner_respond,
                                             .send = inner_send,
                                             .end = inner_end,
                                             .abort = inner_abort};

/* --- its life --- */

/* Nothing is unsent: who waits for room goes on. */
static void inner_on_more(struct loop_task *t)
{
    exchange_progress(CONTAINER_OF(t, struct inner, more)->exchange, 0);
}

static void inner_on_over(struct loop_task *t)
{
    struct inner *i = CONTAINER_OF(t, struct inner, over);
    int status = i->broken || i->answer.full ? 0 : i->exchange->status_sent;

    exchange_finish(i->exchange, 0);
    i->cb(i->owner, status, buf_slice(&i->answer));
    inner_free(i);
}

/* @as NULL: there is no client, and no stream. */
static struct inner *inner_new(struct serve *to, struct exchange *as, struct slice key,
                               struct slice path, const struct headers *h, struct slice body,
                               inner_cb cb, void *owner)
{
    struct inner *i = mem_zalloc(sizeof *i);
    struct block *block = block_new(body.n + 1);
    struct exchange *e;

    i->session.serve = to;
    i->session.loop = to->cfg.loop;
    i->session.stream = as != NULL ? as->session->stream : NULL;
    i->session.ops = &inner_ops;
    i->cb = cb;
    i->owner = owner;
    buf_init(&i->answer, UPSTREAM_JSON_BYTES_MAX);
    loop_task_init(&i->more, inner_on_more);
    loop_task_init(&i->over, inner_on_over);
    e = i->exchange = exchange_new(&i->session);
    e->proto = i;
    i->key = arena_slice(&e->arena, key);
    e->inner = as != NULL && to == as->session->serve;
    e->request.method = SLICE("POST");
    e->request.path = arena_slice(&e->arena, path);
    e->request.query = SLICE("");
    e->request.authority = arena_slice(&e->arena, as != NULL ? as->request.authority : SLICE(""));
    e->request.content_length = (int64_t)body.n;
    e->request.http_major = 1;
    for (size_t k = 0; k < h->n; k++) {
        headers_add(&e->request.headers, h->v[k].name, h->v[k].value);
    }
    exchange_begin(e);
    memcpy(block->data, body.p, body.n);
    exchange_feed(e, block, block->data, body.n);
    block_unref(block);
    exchange_feed_end(e);
    return i;
}

struct slice inner_key(struct exchange *e)
{
    return e->session->ops == &inner_ops ? inner_of(e)->key : SLICE("");
}

struct inner *inner_own(struct serve *to, struct slice key, struct slice path,
                        const struct headers *h, struct slice body, inner_cb cb, void *owner)
{
    return inner_new(to, NULL, key, path, h, body, cb, owner);
}

struct inner *inner_relay(struct serve *to, struct exchange *as, struct slice path,
                          const struct headers *h, struct slice body, inner_cb cb, void *owner)
{
    return inner_new(to, as, inner_key(as), path, h, body, cb, owner);
}

struct inner *inner_ask(struct exchange *as, struct slice path, const struct headers *h,
                        struct slice body, inner_cb cb, void *owner)
{
    return inner_relay(as->session->serve, as, path, h, body, cb, owner);
}

void inner_cancel(struct inner *i)
{
    exchange_finish(i->exchange, Q_ERESET);
    inner_free(i);
}

bool exchange_is_inner(const struct exchange *e)
{
    return e->inner;
}

/* HTTP/2 on a connection: many fetches at once, each a call of h2_client.
 *
 * What the calls want to send is gathered and leaves at the end of the turn. When the other side is
 * silent for CONN_PING_MS while calls are under way it is asked by a PING; no answer: the
 * connection is given up. After GOAWAY it takes nothing new, and closes when its last call is over.
 * One that breaks the protocol before it has answered anything makes its origin fall back to
 * HTTP/1.1. */
#include <stdio.h>

#include "base/check.h"
#include "base/mem.h"
#include "node/http/client/fetch_i.h"
#include "node/http/client/fetch_memory.h"
#include "node/http/client/h2_client.h"

#define CONN_H2_UNSENT_MAX (256u << 10) /* Unsent bytes after which no more frames are made. */

struct conn_h2 {
    struct conn *conn;
    struct h2_client *client;
    struct loop_task pump;
    uint64_t read_ms; /* When bytes last came. */
    size_t counted_bytes;
    bool pinged;
    bool calmed;
    bool leaving; /* GOAWAY was said by us. */
};

static void conn_h2_pump_soon(struct conn_h2 *h)
{
    loop_at_turn_end(h->conn->pool->upstream->loop, &h->pump);
}

/* --- of a call --- */

static void conn_h2_on_head(void *owner, int status, const struct headers *headers)
{
    fetch_head(owner, status, headers);
}

static void conn_h2_on_body(void *owner, struct block *block, const char *p, size_t n)
{
    fetch_body(owner, block, p, n);
}

static void conn_h2_on_end(void *owner)
{
    struct fetch *f = owner;

    f->call = NULL;
    fetch_complete(f);
}

static void conn_h2_on_fail(void *owner, const struct h2_failure *why)
{
    struct fetch *f = owner;

    f->call = NULL;
    if (why->calm) {
        pool_calm(f->pool);
    }
    if (why->wants_h1) {
        pool_no_h2(f->pool);
    }
    if (why->unprocessed || why->wants_h1) {
        fetch_refused(f, why->why);
    } else {
        fetch_failed(f, why->status, why->why);
    }
}

static const struct h2_client_ops conn_h2_client_ops = {.on_head = conn_h2_on_head,
                                                        .on_body = conn_h2_on_body,
                                                        .on_end = conn_h2_on_end,
                                                        .on_fail = conn_h2_on_fail};

/* --- of the connection --- */

static void conn_h2_lost(struct conn *c, int status, const char *why)
{
    struct conn_h2 *h = c->proto;

    if (h2_client_is_broken(h->client) && !h2_client_has_answered(h->client)) {
        pool_no_h2(c->pool);
    }
    h2_client_fail_calls(h->client, status, why);
}

/* Frames out; and what is to be done when there is nothing left. */
static void conn_h2_on_pump(struct loop_task *t)
{
    struct conn_h2 *h = CONTAINER_OF(t, struct conn_h2, pump);
    struct conn *c = h->conn;
    struct errmsg err = {""};
    struct chunkq out;
    size_t unsent = stream_unsent(c->stream);
    int rv = 0;

    if (c->closing) {
        return;
    }
    if (unsent < CONN_H2_UNSENT_MAX) {
        chunkq_init(&out);
        rv = h2_client_send(h->client, &out, CONN_H2_UNSENT_MAX - unsent, &err);
        stream_write(c->stream, &out);
        chunkq_deinit(&out);
    }
    /* Frames pile up only behind a full socket. h2_client_recv() bounds them. */
    if (unsent >= CONN_H2_UNSENT_MAX || h->counted_bytes > 0) {
        (void)fetch_memory_hold(&h->counted_bytes, h2_client_queued_bytes(h->client));
    }
    if (rv != 0 || h2_client_is_over(h->client)) {
        conn_h2_lost(c, h2_client_is_broken(h->client) ? Q_EPROTO : Q_ERESET, err.text);
        conn_drop_gently(c);
        return;
    }
    if (h2_client_is_going(h->client) && h2_client_calls(h->client) == 0 && !h->leaving) {
        h->leaving = true;
        h2_client_goodbye(h->client);
        conn_h2_pump_soon(h);
    }
    conn_update(c);
}

static void conn_h2_on_read(struct conn *c, struct block *block, const char *p, size_t n)
{
    struct conn_h2 *h = c->proto;
    struct errmsg err = {""};
    struct chunkq out;

    h->read_ms = loop_now_ms(c->pool->upstream->loop);
    h->pinged = false;
    if (h2_client_recv(h->client, block, p, n, &err) == 0) {
        if (h2_client_is_calmed(h->client) && !h->calmed) {
            h->calmed = true;
            pool_calm(c->pool);
        }
        if (h2_client_settled(h->client)) {
            c->pool->calls_a_conn = h2_client_calls_max(h->client);
        }
        conn_h2_pump_soon(h);
        return;
    }
    chunkq_init(&out);
    (void)h2_client_send(h->client, &out, CONN_H2_UNSENT_MAX, NULL); /* Why we leave. */
    stream_write(c->stream, &out);
    chunkq_deinit(&out);
    conn_h2_lost(c, Q_EPROTO, err.text);
    conn_drop_gently(c);
}

static void conn_h2_on_eof(struct conn *c)
{
    conn_h2_lost(c, Q_ERESET, "the connection was closed before the response was complete");
    conn_drop(c);
}

static void conn_h2_on_drain(struct conn *c)
{
    conn_h2_pump_soon(c->proto);
}

static void conn_h2_on_timer(struct conn *c)
{
    struct conn_h2 *h = c->proto;
    uint64_t silent_ms = loop_now_ms(c->pool->upstream->loop) - h->read_ms;

    if (c->n_fetches == 0) {
        h->leaving = true;
        h2_client_goodbye(h->client);
        conn_h2_pump_soon(h);
    } else if (h->pinged) {
        conn_h2_lost(c, Q_ETIMEDOUT, "the connection is dead: a PING was not acknowledged");
        conn_drop(c);
    } else if (silent_ms < CONN_PING_MS) {
        timer_start(&c->timer, CONN_PING_MS - silent_ms);
    } else {
        h->pinged = true;
        h2_client_ping(h->client);
        conn_h2_pump_soon(h);
        timer_start(&c->timer, CONN_PING_WAIT_MS);
    }
}

/* --- of a fetch --- */

static bool conn_h2_take(struct conn *c, struct fetch *f)
{
    struct conn_h2 *h = c->proto;
    bool post = slice_eq(f->method, SLICE("POST"));
    struct h2_request r = {.method = f->method,
                           .scheme = c->pool->https ? SLICE("https") : SLICE("http"),
                           .authority = slice_str(c->pool->authority),
                           .target = f->target,
                           .headers = &f->headers,
                           .body = f->has_body || post ? &f->body : NULL,
                           .body_n = f->body_n,
                           .arena = &f->arena};

    f->call = h2_call_new(h->client, &r, f);
    if (f->call == NULL) {
        return false;
    }
    if (c->n_fetches == 1) { /* From idle to busy. */
        h->read_ms = loop_now_ms(c->pool->upstream->loop);
        h->pinged = false;
        timer_start(&c->timer, CONN_PING_MS);
    }
    conn_h2_pump_soon(h);
    return true;
}

static void conn_h2_release(struct conn *c, struct fetch *f)
{
    if (f->call != NULL) {
        h2_call_drop(f->call);
        f->call = NULL;
    }
    if (!c->closing) {
        conn_h2_pump_soon(c->proto);
    }
}

static bool conn_h2_is_sending(const struct conn *c, const struct fetch *f)
{
    (void)c;
    return f->call != NULL && h2_call_is_sending(f->call);
}

static void conn_h2_pause(struct conn *c, struct fetch *f, bool paused)
{
    (void)c; /* The window stays shut: see conn_h2_taken(). */
    (void)f;
    (void)paused;
}

static void conn_h2_taken(struct conn *c, struct fetch *f, size_t n)
{
    if (f->call != NULL) {
        h2_call_taken(f->call, n);
        conn_h2_pump_soon(c->proto);
    }
}

static void conn_h2_free(struct conn *c)
{
    struct conn_h2 *h = c->proto;

    loop_task_cancel(&h->pump);
    (void)fetch_memory_hold(&h->counted_bytes, 0);
    h2_client_free(h->client);
    mem_free(h);
}

static unsigned conn_h2_room(struct conn *c)
{
    struct conn_h2 *h = c->proto;
    unsigned max = h2_client_calls_max(h->client), n = h2_client_calls(h->client);

    return h->leaving || h2_client_is_going(h->client) || n >= max ? 0 : max - n;
}

static bool conn_h2_settled(struct conn *c)
{
    struct conn_h2 *h = c->proto;

    return h2_client_settled(h->client);
}

const struct conn_ops conn_h2_ops = {.take = conn_h2_take,
                                     .release = conn_h2_release,
                                     .pause = conn_h2_pause,
                                     .taken = conn_h2_taken,
                                     .is_sending = conn_h2_is_sending,
                                     .on_read = conn_h2_on_read,
                                     .on_eof = conn_h2_on_eof,
                                     .on_drain = conn_h2_on_drain,
                                     .on_timer = conn_h2_on_timer,
                                     .lost = conn_h2_lost,
                                     .free = conn_h2_free,
                                     .room = conn_h2_room,
                                     .settled = conn_h2_settled};

void conn_h2_start(struct conn *c)
{
    struct conn_h2 *h = mem_zalloc(sizeof *h);

    h->conn = c;
    h->client = h2_client_new(&conn_h2_client_ops);
    h->read_ms = loop_now_ms(c->pool->upstream->loop);
    loop_task_init(&h->pump, conn_h2_on_pump);
    c->proto = h;
    c->ops = &conn_h2_ops;
    conn_h2_pump_soon(h);
}

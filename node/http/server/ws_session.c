/* The server side of a WebSocket (RFC 6455); wslay does the framing.
 *
 *   message -> on_message() -> a new exchange -> response events -> messages
 *
 * Several exchanges can be in flight at once, and a disconnect ends them all. The close status is
 * 1009 for a message over body_bytes_max, 1013 if the node has no memory for a message, 1002 for
 * invalid frames, and 1001 when a stopping node has nothing left in flight. */
#include <string.h>
#include <wslay/wslay.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/http/sse.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/text/split.h"
#include "node/http/server/session.h"
#include "node/http/server/ws_gauge.h"
#include "node/http/server/ws_session.h"

#define WS_CODE_TRY_AGAIN_LATER 1013
/* With this much unread output, reading pauses, since each ping or message would add more. It is
 * above what handlers queue before they wait, so a client that reads late can still send. */
#define WS_BACKLOG_BYTES_MAX (2u << 20)
#define WS_FIXED_BYTES       (8u << 10) /* wslay's two buffers. */
#define WS_WAITING_BYTES     64         /* What a deferred message takes beside its text. */

struct ws_session {
    struct session *session;
    wslay_event_context_ptr frames;
    struct arena arena; /* Holds the copy of the request head. */
    struct exchange_request head;
    const struct ws_ops *ops;
    void *ctx;
    struct list turns;
    struct list waiting; /* The deferred messages. */
    size_t waiting_bytes;
    struct ws_gauge gauge;
    uint64_t counted_bytes; /* What serve->count_messages() knows of. */
    const char *in;         /* The input being parsed. */
    size_t in_n;
    bool reading;
    bool leaving;
    bool is_paused;     /* By the handler. */
    bool is_backlogged; /* See WS_BACKLOG_BYTES_MAX. */
};

/* One request started by a message. */
struct ws_turn {
    struct list link;
    struct ws_session *ws;
    struct exchange *exchange;
    void *turn;
    bool is_stream;
    struct sse events;
    struct buf whole;      /* The body of a non-streaming response. */
    struct loop_task done; /* Runs once the response has ended. */
};

struct ws_waiting {
    struct list link;
    struct slice text;
};

static void ws_turn_done(struct loop_task *task);

static struct ws_session *ws_of(struct session *s)
{
    return s->proto;
}

/* --- frames --- */

static ssize_t ws_recv(wslay_event_context_ptr frames, uint8_t *p, size_t n, int flags, void *arg)
{
    struct ws_session *ws = arg;

    (void)flags;
    n = ws_gauge_feed(&ws->gauge, (const uint8_t *)ws->in, n < ws->in_n ? n : ws->in_n);
    if (n == 0) {
        wslay_event_set_error(frames, WSLAY_ERR_WOULDBLOCK);
        return -1;
    }
    memcpy(p, ws->in, n);
    ws->in += n;
    ws->in_n -= n;
    return (ssize_t)n;
}

static ssize_t ws_send(wslay_event_context_ptr frames, const uint8_t *p, size_t n, int flags,
                       void *arg)
{
    struct ws_session *ws = arg;

    (void)frames;
    (void)flags;
    stream_write_copy(ws->session->stream, p, n);
    return (ssize_t)n;
}

static void ws_count_memory(struct session *s)
{
    const struct ws_session *ws = ws_of(s);
    const uint64_t input = ws->waiting_bytes + ws_gauge_held_bytes(&ws->gauge);

    session_memory_report(
        s, &(struct session_usage){.fixed_bytes = WS_FIXED_BYTES + ws->arena.used_bytes,
                                   .queued_bytes = ws->counted_bytes == 0 ? input : 0});
}

static void ws_update_reading(struct ws_session *ws)
{
    if (!ws->session->closing) {
        (ws->is_paused || ws->is_backlogged ? stream_pause : stream_resume)(ws->session->stream);
    }
}

static void ws_flush(struct ws_session *ws)
{
    if (ws->reading || ws->session->closing) {
        return;
    }
    if (wslay_event_send(ws->frames) != 0 || wslay_event_get_close_sent(ws->frames)) {
        session_close_gently(ws->session);
    }
    if (stream_unsent(ws->session->stream) > SESSION_BACKLOG_BYTES) {
        ws_count_memory(ws->session);
    }
}

static void ws_queue(struct ws_session *ws, struct slice text)
{
    const struct wslay_event_msg m = {
        .opcode = WSLAY_TEXT_FRAME, .msg = (const uint8_t *)text.p, .msg_length = text.n};

    if (text.n > 0) {
        (void)wslay_event_queue_msg(ws->frames, &m);
    }
}

/* Sends each line of @text as a message. */
static void ws_queue_lines(struct ws_session *ws, struct slice text)
{
    while (text.n > 0) {
        ws_queue(ws, split_next(&text, '\n'));
    }
}

static void ws_end(struct ws_session *ws, uint16_t status)
{
    (void)wslay_event_queue_close(ws->frames, status, NULL, 0);
    ws_flush(ws);
}

static bool ws_count(struct ws_session *ws, uint64_t bytes)
{
    const struct serve *s = ws->session->serve;

    bytes = bytes > BODY_SMALL_BYTES && s->count_messages != NULL ? bytes : 0;
    if (bytes != ws->counted_bytes && !s->count_messages(s->cfg.arg, ws->counted_bytes, bytes)) {
        return false;
    }
    ws->counted_bytes = bytes;
    return true;
}

void ws_count_messages(struct serve *s, bool (*count)(void *arg, uint64_t from, uint64_t to))
{
    s->count_messages = count;
}

static void ws_check_idle(struct ws_session *ws)
{
    if (list_empty(&ws->turns)) {
        if (ws->leaving) {
            ws_end(ws, WSLAY_CODE_GOING_AWAY);
        } else {
            timer_start(&ws->session->timer, WS_IDLE_MS);
        }
    }
}

/* --- requests --- */

void ws_start_request(struct ws_session *ws, struct slice body, void *turn)
{
    struct ws_turn *t = mem_zalloc(sizeof *t);
    struct exchange *e = exchange_new(ws->session);
    struct block *block = block_new(body.n > 0 ? body.n : 1);

    t->ws = ws;
    t->exchange = e;
    t->turn = turn;
    sse_init(&t->events, UPSTREAM_JSON_BYTES_MAX);
    buf_init(&t->whole, UPSTREAM_JSON_BYTES_MAX);
    loop_task_init(&t->done, ws_turn_done);
    list_push_back(&ws->turns, &t->link);
    timer_stop(&ws->session->timer);
    e->proto = t;
    e->request.method = SLICE("POST");
    /* These are copies, because a kept exchange outlives the session. */
    e->request.path = arena_slice(&e->arena, ws->head.path);
    e->request.query = arena_slice(&e->arena, ws->head.query);
    e->request.authority = arena_slice(&e->arena, ws->head.authority);
    e->request.content_length = (int64_t)body.n;
    e->request.http_major = 1;
    headers_copy(&e->request.headers, &ws->head.headers);
    exchange_begin(e);
    memcpy(block->data, body.p != NULL ? body.p : "", body.n);
    if (body.n > 0) {
        exchange_feed(e, block, block->data, body.n);
    }
    block_unref(block);
    exchange_feed_end(e);
}

/* Returns false if the handler defers the message. */
static bool ws_dispatch(struct ws_session *ws, struct slice text)
{
    enum ws_action next;
    void *turn = NULL;
    struct buf out;

    buf_init(&out, 2 * (size_t)ws->session->serve->cfg.body_bytes_max);
    next = ws->ops->on_message(ws->ctx, text, &out, &turn);
    if (next == WS_ACTION_REQUEST) {
        ws_start_request(ws, buf_slice(&out), turn);
    } else if (next == WS_ACTION_REPLY) {
        ws_queue_lines(ws, buf_slice(&out));
    }
    buf_deinit(&out);
    return next != WS_ACTION_DEFER;
}

static void ws_defer(struct ws_session *ws, struct slice text)
{
    struct ws_waiting *w;

    ws->waiting_bytes += WS_WAITING_BYTES + text.n;
    if (ws->waiting_bytes > WS_WAITING_BYTES + ws->session->serve->cfg.body_bytes_max) {
        ws_end(ws, WSLAY_CODE_MESSAGE_TOO_BIG);
        return;
    }
    w = mem_alloc(sizeof *w + text.n);
    w->text = slice_of((char *)(w + 1), text.n);
    memcpy(w + 1, text.p, text.n);
    list_push_back(&ws->waiting, &w->link);
}

/* Retries the deferred messages in order. One that is deferred again keeps its place. */
static void ws_dispatch_waiting(struct ws_session *ws)
{
    LIST_EACH_SAFE (it, &ws->waiting) {
        struct ws_waiting *w = LIST_ENTRY(it, struct ws_waiting, link);
        if (ws_dispatch(ws, w->text)) {
            ws->waiting_bytes -= WS_WAITING_BYTES + w->text.n;
            (void)ws_count(ws, ws->waiting_bytes + ws_gauge_held_bytes(&ws->gauge));
            list_remove(&w->link);
            mem_free(w);
        }
    }
}

static void ws_on_message(wslay_event_context_ptr frames,
                          const struct wslay_event_on_msg_recv_arg *m, void *arg)
{
    struct ws_session *ws = arg;
    struct slice text = slice_of((const char *)m->msg, m->msg_length);

    (void)frames;
    if (wslay_is_ctrl_frame(m->opcode) || ws->leaving) {
        return; /* wslay handles pings and close frames itself. */
    }
    if (ws->counted_bytes > ws->waiting_bytes) { /* From here on its request counts it. */
        (void)ws_count(ws, ws->waiting_bytes);
    }
    if (!ws_dispatch(ws, text)) {
        ws_defer(ws, text);
    }
}

static void ws_turn_free(struct ws_turn *t)
{
    struct ws_session *ws = t->ws;

    loop_task_cancel(&t->done);
    list_remove(&t->link);
    ws->ops->on_turn_end(ws->ctx, t->turn);
    sse_deinit(&t->events);
    buf_deinit(&t->whole);
    mem_free(t);
}

static void ws_turn_done(struct loop_task *task)
{
    struct ws_turn *t = CONTAINER_OF(task, struct ws_turn, done);
    struct ws_session *ws = t->ws;

    if (ws->session->closing) {
        return; /* ws_on_gone() cleans up. */
    }
    exchange_finish(t->exchange, 0);
    ws_turn_free(t);
    ws_dispatch_waiting(ws);
    ws_check_idle(ws);
    ws_flush(ws);
}

/* --- exchange operations --- */

static void ws_exchange_noop(struct exchange *e)
{
    (void)e; /* The whole request body is already in memory. */
}

static void ws_exchange_respond(struct exchange *e, int status, const struct headers *h,
                                int64_t length)
{
    struct ws_turn *t = e->proto;

    (void)status;
    (void)length;
    t->is_stream = slice_starts(headers_get(h, "content-type"), SLICE("text/event-stream"));
}

static void ws_on_event(void *arg, const struct sse_event *ev)
{
    static const struct wslay_event_msg ping = {.opcode = WSLAY_PING};
    struct ws_turn *t = arg;
    struct ws_session *ws = t->ws;
    struct buf out;

    if (ev->is_comment) { /* An SSE keep-alive becomes a ping. */
        (void)wslay_event_queue_msg(ws->frames, &ping);
        return;
    }
    buf_init(&out, UPSTREAM_JSON_BYTES_MAX + 1024);
    ws->ops->on_event(ws->ctx, t->turn, ev->event, ev->data, &out);
    ws_queue(ws, buf_slice(&out));
    buf_deinit(&out);
}

static void ws_exchange_send(struct exchange *e)
{
    struct ws_turn *t = e->proto;

    while (!chunkq_empty(&e->out)) {
        const struct chunk *c = e->out.first;
        if (!t->is_stream) {
            buf_add(&t->whole, c->p, c->n);
        } else if (sse_feed(&t->events, c->p, c->n, ws_on_event, t) != 0) {
            ws_end(t->ws, WSLAY_CODE_INTERNAL_SERVER_ERROR);
        }
        chunkq_consume(&e->out, c->n);
    }
    ws_flush(t->ws);
}

static void ws_exchange_end(struct exchange *e, const struct headers *trailers)
{
    struct ws_turn *t = e->proto;
    struct ws_session *ws = t->ws;
    struct buf out;

    (void)trailers;
    if (!t->is_stream) {
        buf_init(&out, UPSTREAM_JSON_BYTES_MAX);
        ws->ops->on_answer(ws->ctx, t->turn, e->status_sent, buf_slice(&t->whole), &out);
        ws_queue(ws, buf_slice(&out));
        buf_deinit(&out);
    }
    loop_at_turn_end(ws->session->loop, &t->done);
}

/* The client has already received an error event, so the connection stays open. */
static void ws_exchange_abort(struct exchange *e)
{
    struct ws_turn *t = e->proto;

    loop_at_turn_end(t->ws->session->loop, &t->done);
}

/* --- the session --- */

static void ws_on_read(struct session *s, struct block *block, const char *p, size_t n)
{
    struct ws_session *ws = ws_of(s);
    int rv;

    (void)block;
    ws->in = p;
    ws->in_n = n;
    ws->reading = true;
    rv = wslay_event_recv(ws->frames);
    ws->reading = false;
    if (rv != 0) {
        session_close(s);
    } else if (ws->gauge.too_large) {
        ws_end(ws, WSLAY_CODE_MESSAGE_TOO_BIG);
    } else if (!ws_count(ws, ws->waiting_bytes + ws_gauge_held_bytes(&ws->gauge))) {
        ws_end(ws, WS_CODE_TRY_AGAIN_LATER);
    } else {
        ws_flush(ws);
    }
    if (stream_unsent(s->stream) > WS_BACKLOG_BYTES_MAX) {
        ws->is_backlogged = true;
        ws_update_reading(ws);
    }
    ws_count_memory(s);
}

static void ws_on_eof(struct session *s)
{
    session_close(s);
}

static void ws_on_drain(struct session *s)
{
    struct ws_session *ws = ws_of(s);

    if (ws->is_backlogged) {
        ws->is_backlogged = false;
        ws_update_reading(ws);
    }
    LIST_EACH_SAFE (it, &ws->turns) {
        exchange_progress(LIST_ENTRY(it, struct ws_turn, link)->exchange, stream_unsent(s->stream));
    }
    if (ws->ops->on_drain != NULL) {
        ws->ops->on_drain(ws->ctx);
    }
}

static void ws_free(struct ws_session *ws)
{
    LIST_EACH_SAFE (it, &ws->waiting) {
        mem_free(LIST_ENTRY(it, struct ws_waiting, link));
    }
    (void)ws_count(ws, 0);
    ws->ops->on_close(ws->ctx);
    wslay_event_context_free(ws->frames);
    arena_deinit(&ws->arena);
    mem_free(ws);
}

static void ws_on_gone(struct session *s, int status)
{
    struct ws_session *ws = ws_of(s);

    while (!list_empty(&ws->turns)) {
        struct ws_turn *t = LIST_FIRST(&ws->turns, struct ws_turn, link);
        exchange_finish(t->exchange, t->exchange->ended ? 0 : status);
        ws_turn_free(t);
    }
    ws_free(ws);
}

static void ws_leave(struct session *s)
{
    struct ws_session *ws = ws_of(s);

    ws->leaving = true;
    ws_check_idle(ws);
}

static void ws_on_timer(struct timer *t)
{
    struct session *s = CONTAINER_OF(t, struct session, timer);

    ws_end(ws_of(s), WSLAY_CODE_NORMAL_CLOSURE);
}

static const struct session_ops ws_session_ops = {
    .on_read = ws_on_read,
    .on_eof = ws_on_eof,
    .on_drain = ws_on_drain,
    .on_gone = ws_on_gone,
    .leave = ws_leave,
    .drain = ws_leave,
    .count_memory = ws_count_memory,
    .wants_body = ws_exchange_noop,
    .respond = ws_exchange_respond,
    .send = ws_exchange_send,
    .end = ws_exchange_end,
    .abort = ws_exchange_abort,
};

/* --- for handlers that send on their own --- */

void *exchange_turn(const struct exchange *e)
{
    return e->session->ops == &ws_session_ops ? ((struct ws_turn *)e->proto)->turn : NULL;
}

size_t ws_send_text(struct ws_session *ws, struct slice text)
{
    ws_queue(ws, text);
    ws_flush(ws);
    return stream_unsent(ws->session->stream);
}

void ws_pause(struct ws_session *ws, bool paused)
{
    ws->is_paused = paused;
    ws_update_reading(ws);
}

void ws_close(struct ws_session *ws)
{
    ws_end(ws, WSLAY_CODE_GOING_AWAY);
}

/* --- the upgrade --- */

bool exchange_can_upgrade(const struct exchange_request *q)
{
    return q->http_major == 1 && slice_eq(q->method, SLICE("GET")) &&
           slice_ieq(headers_get(&q->headers, "upgrade"), SLICE("websocket")) &&
           slice_eq(headers_get(&q->headers, "sec-websocket-version"), SLICE("13")) &&
           headers_has(&q->headers, "sec-websocket-key");
}

void exchange_upgrade(struct exchange *e, const struct headers *more, const struct ws_ops *ops,
                      void *ctx)
{
    static const char guid[] = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"; /* RFC 6455, 1.3 */
    struct slice key = headers_get(&e->request.headers, "sec-websocket-key");
    struct headers h = *more;
    uint8_t sha[SHA1_BYTES];
    struct buf accept;

    ASSERT(exchange_can_upgrade(&e->request));
    crypto_sha1(slice_str(arena_join(&e->arena, key, SLICE(guid))), sha);
    buf_init(&accept, 64);
    base64_encode(slice_of((const char *)sha, sizeof sha), &accept);
    headers_add(&h, SLICE("sec-websocket-accept"), buf_slice(&accept));
    buf_deinit(&accept);
    e->ws_ops = ops;
    e->ws_ctx = ctx;
    exchange_respond(e, 101, &h, 0);
    exchange_end(e, NULL);
}

/* Copies the parts of the upgrade request that later requests reuse, since its exchange ends
 * first. */
static void ws_copy_head(struct ws_session *ws, const struct exchange_request *q)
{
    ws->head = *q;
    ws->head.path = arena_slice(&ws->arena, q->path);
    ws->head.query = arena_slice(&ws->arena, q->query);
    ws->head.authority = arena_slice(&ws->arena, q->authority);
    headers_init(&ws->head.headers, &ws->arena);
    for (size_t i = 0; i < q->headers.n; i++) {
        const struct header *h = &q->headers.v[i];
        if (!header_is_hop_by_hop(h->name) && !slice_starts(h->name, SLICE("sec-websocket-"))) {
            headers_add(&ws->head.headers, h->name, h->value);
        }
    }
}

void session_ws_start(struct session *s, struct exchange *e)
{
    static const struct wslay_event_callbacks callbacks = {
        .recv_callback = ws_recv, .send_callback = ws_send, .on_msg_recv_callback = ws_on_message};
    struct ws_session *ws = mem_zalloc(sizeof *ws);

    ws->session = s;
    ws->ops = e->ws_ops;
    ws->ctx = e->ws_ctx;
    ws->leaving = s->serve->leaving;
    list_init(&ws->turns);
    list_init(&ws->waiting);
    arena_init(&ws->arena, loop_arena_pool(s->loop));
    ws_copy_head(ws, &e->request);
    ASSERT(wslay_event_context_server_init(&ws->frames, &callbacks, ws) == 0);
    wslay_event_config_set_max_recv_msg_length(ws->frames, s->serve->cfg.body_bytes_max);
    ws->gauge.message_max = s->serve->cfg.body_bytes_max;
    e->ws_ops = NULL; /* The session calls on_close from now on. */
    s->proto = ws;
    s->ops = &ws_session_ops;
    timer_stop(&s->timer);
    timer_init(&s->timer, s->loop, ws_on_timer);
    stream_watch(s->stream, HTTP_WRITE_STALL_MS);
    if (ws->ops->on_open != NULL) {
        ws->ops->on_open(ws->ctx, ws);
    }
    ws_check_idle(ws);
}

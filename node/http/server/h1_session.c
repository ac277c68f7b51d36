/* HTTP/1.1 towards clients: one exchange at a time; the next request is parsed when the last is
 * answered, so pipelining is safe.
 *
 * When it goes well: head parsed -> handler -> body given on -> response written -> kept alive.
 * When it does not: malformed bytes are answered 400 (or 431, 414) and the connection closes; a
 * client that leaves while its answer
 * is being made is noticed, because reading goes on (up to one block of a next request is held). A
 * half-close by the client counts as leaving. Reading pauses while earlier responses are unread,
 * and while a large body waits for its credential to be checked. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/http/h1.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/http/server/session.h"

#define H1_REST_BYTES_MAX (256 << 10)

struct h1_session {
    struct h1 *parser;
    struct exchange *exchange; /* Under way, or being parsed; NULL while the connection is idle. */
    struct chunkq held;        /* Bytes of the next request. */
    bool begun;                /* The exchange's head has been handed over. */
    bool keep_alive;
    bool version0;
    bool expect_continue;
    bool chunked;
    bool closing_after;    /* `connection: close` was sent. */
    bool parsing;          /* Inside h1_parse(). */
    bool served;           /* An answer has been given on it. */
    bool write_timed;      /* The timer watches for the client to take bytes. */
    bool awaits_handler;   /* Reading is paused for a deferred body. */
    struct loop_task next; /* Goes on with held bytes or a finished exchange. */
    struct session *session;
};

static void h1_session_next(struct loop_task *t);
static void h1_session_parse(struct session *s, struct block *block, const char *p, size_t n);

static struct h1_session *h1_of(struct session *s)
{
    return s->proto;
}

/* --- refusing --- */

static void h1_session_refuse(struct session *s, int status, const char *why)
{
    struct h1_session *h = h1_of(s);
    struct chunkq q;
    struct headers headers;
    struct slice body;

    metric_inc(METRIC_http_malformed_total);
    if (h->begun && h->exchange->responded) { /* It was refused already, most likely. */
        session_close_gently(s);
        return;
    }
    /* In the middle of a body the handler learns by on_close; what it says is not sent any more. */
    body = serve_refusal_body(why, &h->exchange->arena);
    headers_init(&headers, &h->exchange->arena);
    serve_refusal_headers(&headers);
    chunkq_init(&q);
    h1_write_response(&q, status, &headers, H1_LENGTH, body.n, "close",
                      slice_str(serve_date(s->serve)));
    chunkq_add_copy(&q, body.p, body.n);
    stream_write(s->stream, &q);
    session_close_gently(s);
}

static void h1_session_malformed(struct session *s, int code)
{
    const char *why = h1_error(h1_of(s)->parser);
    int status = 400;

    if (code == Q_ETOOBIG) {
        status = strstr(why, "target") != NULL ? 414 : 431;
    } else if (code == Q_ENOTFOUND) {
        status = 501;
    }
    for (const char *c = why; *c != 0; c++) {
        if (*c == '"' || *c == '\\' || (unsigned char)*c < 0x20) {
            why = "The HTTP request is malformed.";
            break;
        }
    }
    h1_session_refuse(s, status, why);
}

/* --- requests --- */

/* No byte of the next request has arrived. */
static bool h1_session_is_idle(const struct h1_session *h)
{
    return !h->begun && (h->exchange == NULL || h1_idle(h->parser));
}

/* This waits for the first byte of a request, so that an idle connection holds no arena. */
static void h1_session_begin(struct session *s)
{
    struct h1_session *h = h1_of(s);

    h->exchange = exchange_new(s);
    h->begun = false;
    h1_begin(h->parser, &h->exchange->arena, false);
}

static void h1_session_on_head(struct h1 *parser, struct h1_head *head)
{
    struct session *s = h1_owner(parser);
    struct h1_session *h = h1_of(s);
    struct exchange *e = h->exchange;

    h->keep_alive = head->keep_alive;
    h->version0 = head->version_minor == 0;
    h->expect_continue = head->expect_continue && head->has_body;
    e->request.method = head->method;
    e->request.path = head->target.path;
    e->request.query = head->target.query;
    e->request.headers = head->headers;
    e->request.authority = headers_get(&head->headers, "host");
    e->request.content_length = head->has_body ? head->content_length : 0;
    e->request.http_major = 1;
    h->begun = true;
    if (head->has_body) {
        timer_start(&s->timer, HTTP_BODY_STALL_MS);
    } else {
        timer_stop(&s->timer);
    }
    exchange_begin(e);
}

static void h1_session_on_body(struct h1 *parser, struct block *block, const char *p, size_t n)
{
    struct session *s = h1_owner(parser);
    struct h1_session *h = h1_of(s);

    if (s->closing || h->exchange == NULL || !h->begun) {
        return;
    }
    timer_start(&s->timer, HTTP_BODY_STALL_MS);
    exchange_feed(h->exchange, block, p, n);
}

static void h1_session_on_end(struct h1 *parser)
{
    struct session *s = h1_owner(parser);
    struct h1_session *h = h1_of(s);

    if (s->closing || h->exchange == NULL || !h->begun) {
        return;
    }
    timer_stop(&s->timer);
    exchange_feed_end(h->exchange);
}

static const struct h1_ops h1_session_parser_ops = {
    .on_head = h1_session_on_head,
    .on_body = h1_session_on_body,
    .on_end = h1_session_on_end,
};

static void h1_session_free(struct h1_session *h)
{
    loop_task_cancel(&h->next);
    h1_free(h->parser);
    chunkq_deinit(&h->held);
    mem_free(h);
}

/* From here on the connection speaks WebSocket. */
static void h1_session_switch(struct session *s)
{
    struct h1_session *h = h1_of(s);
    struct chunkq held;

    chunkq_init(&held);
    chunkq_move(&held, &h->held);
    session_ws_start(s, h->exchange);
    exchange_finish(h->exchange, 0);
    h1_session_free(h);
    stream_resume(s->stream);
    while (!chunkq_empty(&held) && !s->closing) {
        const struct chunk *c = held.first;
        s->ops->on_read(s, c->block, c->p, c->n);
        chunkq_consume(&held, c->n);
    }
    chunkq_deinit(&held);
}

/* A client that does not read holds what was made for it, for so long. */
static void h1_session_watch_write(struct session *s)
{
    struct h1_session *h = h1_of(s);

    if (!h->write_timed && h->exchange != NULL && h->exchange->request_ended &&
        stream_unsent(s->stream) > 0) {
        h->write_timed = true;
        timer_start(&s->timer, HTTP_WRITE_STALL_MS);
    }
}

/* The exchange under way has been answered in full and its request read in full: the next one. */
static void h1_session_maybe_next(struct session *s)
{
    struct h1_session *h = h1_of(s);
    struct exchange *e = h->exchange;

    if (!h->begun || !e->ended || !chunkq_empty(&e->out)) {
        return;
    }
    if (!e->request_ended && !h->closing_after) {
        return; /* The rest of the body first: h1_session_respond() has looked at its size. */
    }
    if (e->ws_ops != NULL) {
        h1_session_switch(s);
        return;
    }
    if ((!h->keep_alive || h->closing_after || s->serve->draining) && e->request_ended &&
        stream_unsent(s->stream) > 0) {
        h1_session_watch_write(s);
        return; /* Closing would leave a slow client only seconds for the rest. */
    }
    if (!h->keep_alive || h->closing_after) {
        h->exchange = NULL;
        h->begun = false;
        session_close_gently(s);
        exchange_finish(e, 0);
        return;
    }
    h->exchange = NULL;
    h->begun = false;
    exchange_finish(e, 0);
    if (s->closing) {
        return;
    }
    h->write_timed = false;
    h->served = true;
    if (s->serve->draining) {
        session_close_gently(s);
        return;
    }
    timer_start(&s->timer, HTTP_IDLE_MS);
    stream_resume(s->stream);
    if (!chunkq_empty(&h->held)) {
        loop_at_turn_end(s->loop, &h->next);
    }
}

static void h1_session_next(struct loop_task *t)
{
    struct h1_session *h = CONTAINER_OF(t, struct h1_session, next);
    struct session *s = h->session;
    struct chunkq held;

    if (s->closing) {
        return;
    }
    h1_session_maybe_next(s);
    if (s->ops != &h1_session_ops) {
        return; /* Another protocol has taken over. */
    }
    if (!chunkq_empty(&h->held)) {
        stream_resume(s->stream); /* Parsing pauses it again if need be. */
    }
    chunkq_init(&held);
    chunkq_move(&held, &h->held);
    while (!chunkq_empty(&held) && !s->closing) {
        struct chunk *c = held.first;
        h1_session_parse(s, c->block, c->p, c->n);
        chunkq_consume(&held, c->n);
    }
    chunkq_deinit(&held);
    session_memory_recount(s);
}

static void h1_session_hold(struct session *s, struct block *block, const char *p, size_t n)
{
    chunkq_add(&h1_of(s)->held, block, p, n);
    stream_pause(s->stream); /* One block of a next request is enough to hold. */
}

/* Parses until the end of a message; the rest is held. */
static void h1_session_parse(struct session *s, struct block *block, const char *p, size_t n)
{
    struct h1_session *h = h1_of(s);
    const bool was_idle = h1_session_is_idle(h);
    int64_t took;

    if ((h->begun && h->exchange->request_ended) ||
        (h->exchange == NULL && stream_unsent(s->stream) > EXCHANGE_SEND_BYTES_MAX)) {
        h1_session_hold(s, block, p, n);
        return;
    }
    if (h->exchange == NULL) {
        h1_session_begin(s);
    }
    h->parsing = true;
    took = h1_parse(h->parser, block, p, n);
    h->parsing = false;
    if (s->closing) {
        return;
    }
    if (took < 0) {
        h1_session_malformed(s, (int)took);
        return;
    }
    if (was_idle && !h->begun) { /* Most heads arrive whole, and need no timer. */
        timer_start(&s->timer, HTTP_HEAD_MS);
    }
    if ((size_t)took < n) {
        chunkq_add(&h->held, block, p + took, n - (size_t)took);
    }
    if (h->begun && h->exchange->ended) {
        loop_at_turn_end(s->loop, &h->next);
    }
    if (h->begun && h->exchange->early.n_bytes > SESSION_DEFERRED_BYTES &&
        h->exchange->body == EXCHANGE_BODY_DEFERRED && !h->exchange->request_ended) {
        h->awaits_handler = true;
        stream_pause(s->stream);
    }
}

static void h1_session_count_memory(struct session *s)
{
    const struct h1_session *h = h1_of(s);
    struct session_usage u = {.queued_bytes = h->held.n_bytes + h1_buffered_bytes(h->parser)};

    if (h->exchange != NULL) {
        exchange_add_usage(h->exchange, &u);
    }
    session_memory_report(s, &u);
}

static void h1_session_on_read(struct session *s, struct block *block, const char *p, size_t n)
{
    if (chunkq_empty(&h1_of(s)->held)) {
        h1_session_parse(s, block, p, n);
    } else {
        h1_session_hold(s, block, p, n);
    }
    h1_session_count_memory(s);
}

/* FIN: the client has left, whether it waits for an answer or not. */
static void h1_session_on_eof(struct session *s)
{
    session_close(s);
}

static void h1_session_on_drain(struct session *s)
{
    struct h1_session *h = h1_of(s);

    if (h->write_timed) { /* Some bytes were taken. The timer runs on: the next event is near. */
        h->write_timed = false;
        h1_session_watch_write(s);
    }
    if (h->exchange != NULL && h->begun) {
        if (h->exchange->ended) {
            loop_at_turn_end(s->loop, &h->next);
        } else {
            exchange_progress(h->exchange, stream_unsent(s->stream));
        }
    } else if (!chunkq_empty(&h->held)) {
        loop_at_turn_end(s->loop, &h->next);
    }
}

static void h1_session_on_gone(struct session *s, int status)
{
    struct h1_session *h = h1_of(s);
    struct exchange *e = h->exchange;

    if (e != NULL && h->begun) {
        exchange_finish(e, e->ended && chunkq_empty(&e->out) ? 0
                           : s->serve->draining              ? Q_EDRAINING
                                                             : status);
    } else if (e != NULL) { /* Never handed over. */
        struct arena arena = e->arena;
        arena_deinit(&arena);
    }
    h1_session_free(h);
}

static void h1_session_leave(struct session *s)
{
    (void)s; /* The next answer says so: h1_session_respond(). */
}

/* A head that is still arriving does not count, or slow clients could hold every connection. */
static bool h1_session_has_no_request(struct session *s)
{
    return !h1_of(s)->begun && chunkq_empty(&h1_of(s)->held);
}

static void h1_session_drain(struct session *s)
{
    struct h1_session *h = h1_of(s);

    if (!h1_session_is_idle(h)) {
        return;
    }
    if (h->served) {
        session_close_gently(s);
    } else {
        timer_start(&s->timer, SESSION_FRESH_MS);
    }
}

static void h1_session_on_timer(struct timer *t)
{
    struct session *s = CONTAINER_OF(t, struct session, timer);
    struct h1_session *h = h1_of(s);

    if (h->begun && h->exchange->responded && h->exchange->request_ended && !h->write_timed) {
        return; /* The client has taken everything. */
    }
    if (h->begun && h->exchange->body == EXCHANGE_BODY_DEFERRED) {
        timer_start(t, HTTP_BODY_STALL_MS); /* It is the client that waits. */
    } else if (h->begun && !h->exchange->responded) {
        h1_session_refuse(s, 408, "The request body did not arrive in time.");
    } else if (!h->begun && !h1_session_is_idle(h)) {
        h1_session_refuse(s, 408, "The request headers did not arrive in time.");
    } else {
        session_close(s);
    }
}

/* --- responses --- */

static void h1_session_end_wait(struct h1_session *h)
{
    if (h->awaits_handler) {
        h->awaits_handler = false;
        timer_start(&h->session->timer, HTTP_BODY_STALL_MS);
        stream_resume(h->session->stream);
    }
}

static void h1_session_wants_body(struct exchange *e)
{
    struct h1_session *h = h1_of(e->session);

    h1_session_end_wait(h);
    if (h->expect_continue) {
        h->expect_continue = false;
        stream_write_copy(e->session->stream, "HTTP/1.1 100 Continue\r\n\r\n", 25);
    }
}

/* A body that is still on its way is read and dropped, if it is small: else the connection ends
 * with the answer. Who waits for "100 Continue" may send none at all. */
static bool h1_session_reads_rest(const struct exchange *e)
{
    const struct h1_session *h = h1_of(e->session);

    return e->request_ended ||
           (!e->too_large && !h->expect_continue && e->request.content_length >= 0 &&
            e->request.content_length <= H1_REST_BYTES_MAX);
}

static void h1_session_respond(struct exchange *e, int status, const struct headers *in,
                               int64_t length)
{
    struct session *s = e->session;
    struct h1_session *h = h1_of(s);
    enum h1_framing f = length >= 0 ? H1_LENGTH : H1_CHUNKED;
    struct chunkq q;
    const char *connection;
    bool keep;

    if (f == H1_CHUNKED && h->version0) {
        f = H1_NO_BODY; /* Delimited by the close. */
        h->keep_alive = false;
    }
    if (status == 101 || status == 204 || status == 304) {
        f = H1_NO_BODY;
        e->head_only = true;
    }
    h->chunked = f == H1_CHUNKED && !e->head_only;
    keep = status == 101 || (h->keep_alive && !s->serve->leaving &&
                             s->slot != SESSION_SLOT_OVERFLOW && h1_session_reads_rest(e));
    h->closing_after = !keep;
    connection = status == 101 ? "Upgrade" : !keep ? "close" : h->version0 ? "keep-alive" : NULL;
    chunkq_init(&q);
    h1_write_response(&q, status, in, f, length >= 0 ? (uint64_t)length : 0, connection,
                      slice_str(serve_date(s->serve)));
    stream_write(s->stream, &q);
    h1_session_end_wait(h);
    if (e->request_ended) {
        timer_stop(&s->timer);
    }
}

static void h1_session_send(struct exchange *e)
{
    struct h1_session *h = h1_of(e->session);
    struct chunkq q;

    chunkq_init(&q);
    if (h->chunked) {
        h1_write_chunk(&q, &e->out);
    } else {
        chunkq_move(&q, &e->out);
    }
    stream_write(e->session->stream, &q);
    h1_session_watch_write(e->session);
    if (stream_unsent(e->session->stream) > SESSION_BACKLOG_BYTES) {
        h1_session_count_memory(e->session);
    }
}

static void h1_session_end(struct exchange *e, const struct headers *trailers)
{
    struct session *s = e->session;
    struct h1_session *h = h1_of(s);
    struct chunkq q;

    if (h->chunked) {
        chunkq_init(&q);
        h1_write_last_chunk(&q, trailers);
        stream_write(s->stream, &q);
    }
    loop_after_turn_end(s->loop, &h->next);
}

static void h1_session_abort(struct exchange *e)
{
    session_close_gently(e->session);
}

const struct session_ops h1_session_ops = {
    .on_read = h1_session_on_read,
    .on_eof = h1_session_on_eof,
    .is_idle = h1_session_has_no_request,
    .on_drain = h1_session_on_drain,
    .on_gone = h1_session_on_gone,
    .leave = h1_session_leave,
    .drain = h1_session_drain,
    .count_memory = h1_session_count_memory,
    .wants_body = h1_session_wants_body,
    .respond = h1_session_respond,
    .send = h1_session_send,
    .end = h1_session_end,
    .abort = h1_session_abort,
};

void session_h1_start(struct session *s)
{
    static const struct h1_limits limits = {HTTP_HEAD_BYTES_MAX, HTTP_URL_BYTES_MAX,
                                            HTTP_HEADERS_MAX};
    struct h1_session *h = mem_zalloc(sizeof *h);

    h->session = s;
    h->parser = h1_new(true, &limits, &h1_session_parser_ops, s);
    chunkq_init(&h->held);
    loop_task_init(&h->next, h1_session_next);
    s->ops = &h1_session_ops;
    s->proto = h;
    timer_stop(&s->timer); /* It watched for the first bytes. */
    timer_init(&s->timer, s->loop, h1_session_on_timer);
    timer_start(&s->timer, HTTP_HEAD_MS);
}

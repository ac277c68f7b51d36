/* HTTP/1.1 on a connection: one fetch at a time.
 *
 * It is kept only when a response has ended exactly where its framing said, everything of the
 * request was sent and both sides want to keep it. Bytes on an idle connection, surplus bytes, a
 * dirty end: it is closed. A body that ends with the connection ends well only by a clean FIN. */
#include "base/check.h"
#include "base/http/h1.h"
#include "base/mem.h"
#include "node/http/client/fetch_i.h"

#define CONN_H1_HEADERS_USUAL 32

static const struct h1_limits conn_h1_limits = {FETCH_HEAD_BYTES_MAX, HTTP_URL_BYTES_MAX,
                                                FETCH_HEADERS_MAX};

struct conn_h1 {
    struct h1 *parser;
    struct fetch *fetch; /* Under way. */
    bool keep_alive;
    bool message_done; /* The response is complete. */
    bool interim;      /* ... but it was a 1xx. */
    bool dirty;
    unsigned n_interim;
};

static void conn_h1_on_head(struct h1 *parser, struct h1_head *head)
{
    struct conn *c = h1_owner(parser);
    struct conn_h1 *h = c->proto;

    h->keep_alive = head->keep_alive;
    h->interim = head->status / 100 == 1;
    if (!h->interim && h->fetch != NULL) {
        fetch_head(h->fetch, head->status, &head->headers);
    } else if (h->fetch != NULL && head->status == 101) {
        fetch_failed(h->fetch, Q_EPROTO, "the server tried to switch protocols");
    } else if (h->fetch != NULL && ++h->n_interim > FETCH_INTERIM_MAX) {
        fetch_failed(h->fetch, Q_EPROTO, "too many interim (1xx) responses");
    }
}

static void conn_h1_on_body(struct h1 *parser, struct block *block, const char *p, size_t n)
{
    struct conn *c = h1_owner(parser);
    struct conn_h1 *h = c->proto;

    if (h->fetch != NULL) {
        fetch_body(h->fetch, block, p, n);
    }
}

static void conn_h1_on_end(struct h1 *parser)
{
    struct conn *c = h1_owner(parser);
    struct conn_h1 *h = c->proto;

    h->message_done = true;
}

static const struct h1_ops conn_h1_parser_ops = {
    .on_head = conn_h1_on_head, .on_body = conn_h1_on_body, .on_end = conn_h1_on_end};

static void conn_h1_on_read(struct conn *c, struct block *block, const char *p, size_t n)
{
    struct conn_h1 *h = c->proto;
    size_t at = 0;

    if (h->fetch == NULL) { /* Nothing was asked: never matched to the next request. */
        conn_drop(c);
        return;
    }
    while (at < n && h->fetch != NULL && !h->message_done && !c->closing) {
        int64_t took = h1_parse(h->parser, block, p + at, n - at);
        if (took < 0) {
            h->dirty = true;
            if (h->fetch != NULL) {
                fetch_failed(h->fetch, (int)took, h1_error(h->parser));
            }
            conn_drop(c);
            return;
        }
        at += (size_t)took;
        if (h->message_done && h->interim && h->fetch != NULL) { /* The next head follows. */
            h->message_done = false;
            h1_begin(h->parser, &h->fetch->arena, slice_eq(h->fetch->method, SLICE("HEAD")));
        }
    }
    if (h->message_done && h->fetch != NULL && !c->closing) {
        h->dirty = h->dirty || at < n;
        fetch_complete(h->fetch);
    }
}

static void conn_h1_lost(struct conn *c, int status, const char *why)
{
    struct conn_h1 *h = c->proto;

    if (h->fetch != NULL) {
        h->dirty = true;
        fetch_failed(h->fetch, status, why);
    }
}

static void conn_h1_on_eof(struct conn *c)
{
    struct conn_h1 *h = c->proto;

    h->dirty = true;
    if (h->fetch != NULL && h1_eof(h->parser) == 0 && h->message_done && !h->interim) {
        fetch_complete(h->fetch); /* A body that ends with the connection. */
    } else {
        conn_h1_lost(c, Q_ERESET, "the connection was closed before the response was complete");
    }
    conn_drop(c);
}

/* Writes the head for a proxy: with an absolute target, and with the proxy's credentials, which
 * h1_write_request() would drop as a hop-by-hop header. */
static void conn_h1_write_forward(const struct conn *c, struct fetch *f, const struct headers *all,
                                  bool has_length, struct chunkq *out)
{
    const char *target =
        arena_printf(&f->arena, "http://%s%.*s", c->pool->authority, SLICE_FMT(f->target));
    const char *end = c->forward[0] != 0
                          ? arena_printf(&f->arena, "proxy-authorization: %s\r\n\r\n", c->forward)
                          : "\r\n";
    struct chunkq head;

    chunkq_init(&head);
    h1_write_request(&head, f->method, slice_str(target), all, has_length ? H1_LENGTH : H1_NO_BODY,
                     f->body_n);
    chunkq_move_n(out, &head, head.n_bytes - 2); /* Omit the final empty line. */
    chunkq_add_copy(out, end, strlen(end));
    chunkq_deinit(&head);
}

static bool conn_h1_take(struct conn *c, struct fetch *f)
{
    struct conn_h1 *h = c->proto;
    struct header room[CONN_H1_HEADERS_USUAL];
    struct headers all = {.arena = &f->arena, .v = room, .alloc = ARRAY_LEN(room)};
    struct chunkq q;
    bool length = f->has_body || slice_eq(f->method, SLICE("POST")) ||
                  slice_eq(f->method, SLICE("PUT")) || slice_eq(f->method, SLICE("PATCH"));

    timer_stop(&c->timer);
    h->fetch = f;
    h->message_done = false;
    h->interim = false;
    h->dirty = false;
    h->n_interim = 0;
    h1_begin(h->parser, &f->arena, slice_eq(f->method, SLICE("HEAD")));
    headers_add_static(&all, SLICE("host"), slice_str(c->pool->authority));
    for (size_t i = 0; i < f->headers.n; i++) {
        if (!slice_eq(f->headers.v[i].name, SLICE("host"))) {
            headers_add_static(&all, f->headers.v[i].name, f->headers.v[i].value);
        }
    }
    chunkq_init(&q);
    if (c->forward != NULL) {
        conn_h1_write_forward(c, f, &all, length, &q);
    } else {
        h1_write_request(&q, f->method, f->target, &all, length ? H1_LENGTH : H1_NO_BODY,
                         f->body_n);
    }
    chunkq_move(&q, &f->body);
    stream_write(c->stream, &q);
    return true;
}

static void conn_h1_release(struct conn *c, struct fetch *f)
{
    struct conn_h1 *h = c->proto;

    ASSERT(h->fetch == f);
    h->fetch = NULL;
    if (c->closing) {
        return;
    }
    stream_resume(c->stream);
    /* Bytes of the request that are still unsent would run into the next one. */
    if (h->dirty || !h->message_done || h->interim || !h->keep_alive ||
        stream_unsent(c->stream) > 0 || c->pool->upstream->closing) {
        conn_drop(c);
    }
}

static void conn_h1_pause(struct conn *c, struct fetch *f, bool paused)
{
    (void)f;
    if (paused) {
        stream_pause(c->stream);
    } else {
        stream_resume(c->stream);
    }
}

static void conn_h1_taken(struct conn *c, struct fetch *f, size_t n)
{
    (void)c; /* The socket was not read while it was paused. */
    (void)f;
    (void)n;
}

static bool conn_h1_is_sending(const struct conn *c, const struct fetch *f)
{
    (void)f;
    return stream_unsent(c->stream) > 0;
}

static void conn_h1_on_drain(struct conn *c)
{
    (void)c;
}

static void conn_h1_on_timer(struct conn *c)
{
    conn_drop(c);
}

static void conn_h1_free(struct conn *c)
{
    struct conn_h1 *h = c->proto;

    h1_free(h->parser);
    mem_free(h);
}

static unsigned conn_h1_room(struct conn *c)
{
    const struct conn_h1 *h = c->proto;

    return h->fetch == NULL ? 1 : 0;
}

static bool conn_h1_settled(struct conn *c)
{
    (void)c;
    return true;
}

const struct conn_ops conn_h1_ops = {.take = conn_h1_take,
                                     .release = conn_h1_release,
                                     .pause = conn_h1_pause,
                                     .taken = conn_h1_taken,
                                     .is_sending = conn_h1_is_sending,
                                     .on_read = conn_h1_on_read,
                                     .on_eof = conn_h1_on_eof,
                                     .on_drain = conn_h1_on_drain,
                                     .on_timer = conn_h1_on_timer,
                                     .lost = conn_h1_lost,
                                     .free = conn_h1_free,
                                     .room = conn_h1_room,
                                     .settled = conn_h1_settled};

void conn_h1_start(struct conn *c)
{
    struct conn_h1 *h = mem_zalloc(sizeof *h);

    h->parser = h1_new(false, &conn_h1_limits, &conn_h1_parser_ops, c);
    c->proto = h;
    c->ops = &conn_h1_ops;
}

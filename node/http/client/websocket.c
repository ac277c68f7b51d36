#include "node/http/client/websocket.h"

#include <wslay/wslay.h>

#include "base/capacity/descriptors.h"
#include "base/check.h"
#include "base/crypto.h"
#include "base/http/h1.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/http/client/fetch_i.h"
#include "node/http/client/fetch_memory.h"
#include "node/http/client/proxy.h"

#define WEBSOCKET_CONNECT_MS  5000
#define WEBSOCKET_PONGS_MAX   4096  /* While the server reads nothing. */
#define WEBSOCKET_FRAMES_MAX  65536 /* Of one message. wslay allocates for each. */
#define WEBSOCKET_FRAME_BYTES 64    /* What it adds to the payload. */
#define WEBSOCKET_GUID        "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"

struct websocket {
    struct upstream *upstream;
    struct stream *stream;
    const struct websocket_ops *ops; /* NULL after the owner has closed it. */
    void *owner;
    struct arena arena;
    struct chunkq request;
    struct slice accept; /* The expected Sec-WebSocket-Accept value. */
    struct h1 *parser;
    struct h1_head head;
    wslay_event_context_ptr frames; /* NULL until the upgrade. */
    struct slice in;
    size_t n_pongs;       /* Since the server last took all output. */
    size_t n_frames;      /* Of the incomplete message, */
    size_t message_bytes; /* and their size so far. */
    size_t counted_bytes;
};

static ssize_t websocket_read(wslay_event_context_ptr frames, uint8_t *to, size_t room, int flags,
                              void *arg)
{
    struct slice *in = &((struct websocket *)arg)->in;
    size_t n = in->n < room ? in->n : room;

    (void)flags;
    memcpy(to, in->p, n);
    *in = slice_of(in->p + n, in->n - n);
    wslay_event_set_error(frames, WSLAY_ERR_WOULDBLOCK);
    return n > 0 ? (ssize_t)n : -1;
}

static ssize_t websocket_write(wslay_event_context_ptr frames, const uint8_t *from, size_t n,
                               int flags, void *arg)
{
    (void)frames;
    (void)flags;
    stream_write_copy(((struct websocket *)arg)->stream, from, n);
    return (ssize_t)n;
}

static int websocket_mask(wslay_event_context_ptr frames, uint8_t *to, size_t n, void *arg)
{
    (void)frames;
    (void)arg;
    crypto_random(to, n);
    return 0;
}

static void websocket_on_message(wslay_event_context_ptr frames,
                                 const struct wslay_event_on_msg_recv_arg *m, void *arg)
{
    struct websocket *w = arg;

    (void)frames;
    w->n_pongs += m->opcode == WSLAY_PING;
    if (!wslay_is_ctrl_frame(m->opcode)) {
        w->n_frames = w->message_bytes = 0;
    }
    if (w->ops != NULL && m->opcode == WSLAY_TEXT_FRAME && m->msg_length > 0) {
        w->ops->on_message(w->owner, slice_of((const char *)m->msg, m->msg_length));
    }
}

static void websocket_on_frame(wslay_event_context_ptr frames,
                               const struct wslay_event_on_frame_recv_start_arg *f, void *arg)
{
    struct websocket *w = arg;

    (void)frames;
    if (!wslay_is_ctrl_frame(f->opcode)) {
        w->n_frames++;
        w->message_bytes += WEBSOCKET_FRAME_BYTES;
    }
}

/* --- the handshake --- */

static void websocket_on_head(struct h1 *parser, struct h1_head *head)
{
    ((struct websocket *)h1_owner(parser))->head = *head;
}

static void websocket_on_body(struct h1 *parser, struct block *block, const char *p, size_t n)
{
    (void)parser; /* Only a rejected handshake has a body, and its status is enough. */
    (void)block;
    (void)p;
    (void)n;
}

static void websocket_on_end(struct h1 *parser)
{
    (void)parser;
}

static void websocket_handshake(struct websocket *w, struct block *block)
{
    static const struct wslay_event_callbacks callbacks = {
        .recv_callback = websocket_read,
        .send_callback = websocket_write,
        .genmask_callback = websocket_mask,
        .on_frame_recv_start_callback = websocket_on_frame,
        .on_msg_recv_callback = websocket_on_message};
    int64_t took = h1_parse(w->parser, block, w->in.p, w->in.n);
    bool switches = w->head.status == 101;

    if (took < 0 ||
        (switches && !slice_eq(headers_get(&w->head.headers, "sec-websocket-accept"), w->accept))) {
        stream_close(w->stream);
        return;
    }
    w->in = slice_of(w->in.p + took, w->in.n - (size_t)took);
    if (switches) {
        ASSERT(wslay_event_context_client_init(&w->frames, &callbacks, w) == 0);
        wslay_event_config_set_max_recv_msg_length(w->frames, UPSTREAM_JSON_BYTES_MAX);
    }
    if (w->head.status != 0) {
        w->ops->on_head(w->owner, w->head.status, &w->head.headers);
    }
}

static struct slice websocket_base64(struct websocket *w, const uint8_t *p, size_t n)
{
    struct slice text;
    struct buf b;

    buf_init(&b, 64);
    base64_encode(slice_of((const char *)p, n), &b);
    text = arena_slice(&w->arena, buf_slice(&b));
    buf_deinit(&b);
    return text;
}

static void websocket_request(struct websocket *w, const struct fetch_request *q)
{
    const struct origin *o = &q->origin;
    uint8_t nonce[16], sha[SHA1_BYTES];
    struct chunkq head;
    struct slice key;
    const char *more;

    crypto_random(nonce, sizeof nonce);
    key = websocket_base64(w, nonce, sizeof nonce);
    crypto_sha1(slice_str(arena_join(&w->arena, key, SLICE(WEBSOCKET_GUID))), sha);
    w->accept = websocket_base64(w, sha, sizeof sha);
    more = arena_printf(&w->arena,
                        "host: %.*s\r\nconnection: upgrade\r\nupgrade: websocket\r\n"
                        "sec-websocket-version: 13\r\nsec-websocket-key: %.*s\r\n\r\n",
                        SLICE_FMT(url_host_text(o->https, o->host, o->port, &w->arena)),
                        SLICE_FMT(key));
    chunkq_init(&head);
    h1_write_request(&head, SLICE("GET"), q->target, q->headers, H1_NO_BODY, 0);
    chunkq_move_n(&w->request, &head, head.n_bytes - 2); /* Omit the final empty line. */
    chunkq_add_copy(&w->request, more, strlen(more));
    chunkq_deinit(&head);
}

/* --- the stream --- */

static void websocket_on_open(struct stream *s)
{
    stream_watch(s, HTTP_WRITE_STALL_MS);
    stream_write(s, &((struct websocket *)stream_owner(s))->request);
}

static void websocket_on_read(struct stream *s, struct block *block, const char *p, size_t n)
{
    struct websocket *w = stream_owner(s);

    w->in = slice_of(p, n);
    w->message_bytes += w->n_frames > 0 ? n : 0;
    if (w->ops != NULL && w->frames == NULL) {
        websocket_handshake(w, block);
    }
    if (w->ops != NULL && w->frames != NULL &&
        (wslay_event_recv(w->frames) != 0 || wslay_event_send(w->frames) != 0 ||
         wslay_event_get_close_sent(w->frames))) {
        stream_close_gently(s);
    }
    if (w->n_pongs > WEBSOCKET_PONGS_MAX || w->n_frames > WEBSOCKET_FRAMES_MAX) {
        stream_close(s);
    } else if (!fetch_memory_hold(&w->counted_bytes, w->message_bytes)) {
        metric_inc(METRIC_memory_evicted_total);
        stream_close(s);
    }
}

static void websocket_on_drain(struct stream *s)
{
    struct websocket *w = stream_owner(s);

    w->n_pongs = 0;
    if (w->ops != NULL) {
        w->ops->on_drain(w->owner);
    }
}

static void websocket_on_close(struct stream *s, int status)
{
    struct websocket *w = stream_owner(s);
    struct upstream *u = w->upstream;

    if (w->ops != NULL) {
        w->ops->on_close(w->owner, status != 0 ? status : Q_ERESET,
                         status != 0 ? stream_errmsg(s) : "the WebSocket was closed");
    }
    (void)fetch_memory_hold(&w->counted_bytes, 0);
    wslay_event_context_free(w->frames);
    h1_free(w->parser);
    chunkq_deinit(&w->request);
    arena_deinit(&w->arena);
    mem_free(w);
    u->n_conns--;
    descriptors_give(DESCRIPTORS_PROVIDER);
    upstream_maybe_closed(u);
}

struct websocket *websocket_open(struct upstream *u, const struct fetch_request *q,
                                 const struct websocket_ops *ops, void *owner)
{
    static const struct stream_ops stream_ops = {.on_open = websocket_on_open,
                                                 .on_read = websocket_on_read,
                                                 .on_drain = websocket_on_drain,
                                                 .on_eof = stream_close,
                                                 .on_close = websocket_on_close};
    static const struct h1_ops parser_ops = {websocket_on_head, websocket_on_body,
                                             websocket_on_end};
    static const struct h1_limits limits = {FETCH_HEAD_BYTES_MAX, HTTP_URL_BYTES_MAX,
                                            FETCH_HEADERS_MAX};
    const struct origin *o = &q->origin;
    struct stream_dial d = {.host = o->host,
                            .port = o->port,
                            .tls = o->https ? o->tls : NULL,
                            .alpn = "http/1.1",
                            .timeout_ms = q->timeouts.connect_ms > 0 ? q->timeouts.connect_ms
                                                                     : WEBSOCKET_CONNECT_MS,
                            .deny_private = !o->allow_private};
    struct errmsg err = {""};
    struct proxy_route route;
    struct websocket *w;

    if ((o->https && d.tls == NULL && upstream_default_tls(u, &d.tls, &err) != 0) ||
        proxy_route_find(o, &route, &err) != 0 || !upstream_take_descriptor(u)) {
        return NULL;
    }
    proxy_route_tunnel(&route, &d);
    w = mem_alloc(sizeof *w);
    *w = (struct websocket){.upstream = u, .ops = ops, .owner = owner};
    arena_init(&w->arena, NULL);
    chunkq_init(&w->request);
    websocket_request(w, q);
    w->parser = h1_new(false, &limits, &parser_ops, w);
    h1_begin(w->parser, &w->arena, false);
    w->stream = stream_connect(u->loop, &d, &stream_ops, w);
    u->n_conns++;
    return w;
}

void websocket_send(struct websocket *w, struct slice text)
{
    const struct wslay_event_msg m = {WSLAY_TEXT_FRAME, (const uint8_t *)text.p, text.n};

    if (wslay_event_queue_msg(w->frames, &m) == 0) {
        (void)wslay_event_send(w->frames);
    }
}

size_t websocket_unsent(const struct websocket *w)
{
    return stream_unsent(w->stream);
}

void websocket_pause(struct websocket *w, bool paused)
{
    (paused ? stream_pause : stream_resume)(w->stream);
}

void websocket_close(struct websocket *w)
{
    w->ops = NULL;
    if (w->frames == NULL) {
        stream_close(w->stream);
        return;
    }
    (void)wslay_event_queue_close(w->frames, WSLAY_CODE_NORMAL_CLOSURE, NULL, 0);
    (void)wslay_event_send(w->frames);
    stream_close_gently(w->stream);
}

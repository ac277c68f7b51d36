/* HTTP/2 towards clients, by nghttp2. Frames of a turn leave in one write; DATA is cut straight out
 * of an exchange's queue.
 *
 * When it goes well: HEADERS -> handler, DATA -> on_body, END_STREAM -> on_request_end; the
 * response's DATA is taken as windows allow. When it does not: a stream that is reset ends its
 * exchange with Q_ERESET; what clients may not do is in h2_guard.c. */
#include <nghttp2/nghttp2.h>
#include <string.h>

#include "base/check.h"
#include "base/http/target.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/http/server/h2.h"

#define H2_UNCOUNTED_BYTES   4096
#define H2_OUT_BYTES_MAX     (256u << 10) /* Unsent bytes after which no more frames are made. */
#define H2_WINDOW            (1 << 20)
#define H2_CONNECTION_WINDOW (16 << 20)

void h2_pump_soon(struct h2_session *h)
{
    loop_at_turn_end(h->session->loop, &h->pump);
}

static struct h2_stream *h2_stream_of(struct exchange *e)
{
    return e->proto;
}

static void h2_stream_set_busy(struct h2_stream *st)
{
    if (list_empty(&st->busy_link)) {
        list_push_back(&st->h2->busy, &st->busy_link);
    }
}

/* --- requests --- */

static void h2_warn(struct h2_session *h)
{
    if (h->session->serve->leaving && !h->warned) { /* Nothing is refused yet. */
        h->warned = true;
        (void)nghttp2_submit_shutdown_notice(h->ng);
        h2_pump_soon(h);
    }
}

static int h2_on_begin_headers(nghttp2_session *ng, const nghttp2_frame *f, void *arg)
{
    struct h2_session *h = arg;
    struct h2_stream *st;

    if (f->hd.type != NGHTTP2_HEADERS || f->headers.cat != NGHTTP2_HCAT_REQUEST) {
        return 0;
    }
    st = mem_zalloc(sizeof *st);
    st->h2 = h;
    st->id = f->hd.stream_id;
    st->exchange = exchange_new(h->session);
    st->exchange->proto = st;
    st->exchange->request.http_major = 2;
    st->moved_ms = loop_now_ms(h->session->loop);
    list_push_back(&h->streams, &st->link);
    list_push_back(&h->busy, &st->busy_link);
    if (h->n_streams++ == 0) {
        timer_start(&h->session->timer, H2_CHECK_MS);
    }
    (void)nghttp2_session_set_stream_user_data(ng, st->id, st);
    h2_warn(h); /* Not before: who is told at once opens the next one here. */
    h->draining = h->draining || h->session->serve->draining;
    return 0;
}

static void h2_pseudo(struct h2_stream *st, struct slice name, struct slice value)
{
    struct exchange_request *q = &st->exchange->request;
    struct target target;

    value = arena_slice(&st->exchange->arena, value);
    if (slice_eq(name, SLICE(":method"))) {
        q->method = value;
    } else if (slice_eq(name, SLICE(":path"))) {
        st->refuse = value.n > HTTP_URL_BYTES_MAX ? 414 : st->refuse;
        if (target_parse(value, &st->exchange->arena, &target) == 0) {
            q->path = target.path;
            q->query = target.query;
        }
    } else if (slice_eq(name, SLICE(":authority"))) {
        q->authority = value;
    }
}

static int h2_on_header(nghttp2_session *ng, const nghttp2_frame *f, const uint8_t *n, size_t n_n,
                        const uint8_t *v, size_t v_n, uint8_t flags, void *arg)
{
    struct h2_stream *st = nghttp2_session_get_stream_user_data(ng, f->hd.stream_id);
    struct slice name = slice_of((const char *)n, n_n), value = slice_of((const char *)v, v_n);

    (void)flags;
    (void)arg;
    if (st == NULL || st->begun) {
        return 0; /* Trailers are dropped. */
    }
    st->head_bytes += n_n + v_n + 32;
    st->h2->grown_bytes += n_n + v_n + 32;
    if (st->head_bytes > HTTP_HEAD_BYTES_MAX ||
        st->exchange->request.headers.n >= HTTP_HEADERS_MAX) {
        st->refuse = 431;
        return 0; /* Not kept; nghttp2 bounds the whole block. */
    }
    if (n_n > 0 && n[0] == ':') {
        h2_pseudo(st, name, value);
    } else {
        headers_add(&st->exchange->request.headers, name, value);
    }
    return 0;
}

static void h2_begin(struct h2_stream *st)
{
    struct exchange_request *q = &st->exchange->request;
    struct slice length = headers_get(&q->headers, "content-length");
    uint64_t n;

    st->begun = true;
    if (length.p != NULL && scan_u64(length, 1ull << 53, &n) == 0) {
        q->content_length = (int64_t)n;
    }
    if (q->authority.n == 0) {
        q->authority = headers_get(&q->headers, "host");
    }
    exchange_begin(st->exchange);
    if (!st->exchange->is_authenticated) { /* A file of the dashboard takes few bytes to ask for. */
        st->h2->anonymous_bytes += st->exchange->out.n_bytes;
        st->h2->grown_bytes += st->exchange->out.n_bytes;
    }
}

static int h2_on_frame(nghttp2_session *ng, const nghttp2_frame *f, void *arg)
{
    struct h2_stream *st = nghttp2_session_get_stream_user_data(ng, f->hd.stream_id);
    struct h2_session *h = arg;

    h->block_bytes = 0;
    if (st == NULL || (f->hd.type != NGHTTP2_HEADERS && f->hd.type != NGHTTP2_DATA)) {
        return 0;
    }
    if (f->hd.type == NGHTTP2_HEADERS && !st->begun) {
        if (st->exchange->request.method.n == 0 || st->exchange->request.path.n == 0) {
            (void)nghttp2_submit_rst_stream(ng, NGHTTP2_FLAG_NONE, st->id, NGHTTP2_PROTOCOL_ERROR);
            return 0;
        }
        if (h2_guard_is_full(h)) {
            (void)nghttp2_submit_rst_stream(ng, NGHTTP2_FLAG_NONE, st->id, NGHTTP2_REFUSED_STREAM);
            return 0;
        }
        if (st->refuse != 0) {
            st->begun = true;
            exchange_refuse(st->exchange, st->refuse,
                            st->refuse == 414 ? "the request target is too long"
                                              : "the request headers are too large");
        } else {
            h2_begin(st);
        }
    }
    if ((f->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0 && st->begun) {
        exchange_feed_end(st->exchange);
    }
    return 0;
}

static int h2_on_data(nghttp2_session *ng, uint8_t flags, int32_t id, const uint8_t *p, size_t n,
                      void *arg)
{
    struct h2_stream *st = nghttp2_session_get_stream_user_data(ng, id);
    struct block *block;

    (void)flags;
    (void)arg;
    if (st != NULL && st->exchange->body == EXCHANGE_BODY_DEFERRED) {
        st->withheld_bytes += n;
        (void)nghttp2_session_consume_connection(ng, n);
    } else {
        (void)nghttp2_session_consume(ng, id, n);
    }
    if (st == NULL || !st->begun) {
        return 0;
    }
    st->moved_ms = loop_now_ms(st->h2->session->loop);
    block = block_new(n > 0 ? n : 1);
    memcpy(block->data, p, n);
    exchange_feed(st->exchange, block, block->data, n);
    block_unref(block);
    st->h2->grown_bytes += n;
    return 0;
}

static void h2_stream_free(struct h2_stream *st, int status)
{
    struct exchange *e = st->exchange;
    bool begun = st->begun;

    list_remove(&st->link);
    list_remove(&st->busy_link);
    st->h2->n_streams--;
    mem_free(st);
    if (begun) {
        exchange_finish(e, status);
    } else {
        struct arena arena = e->arena;
        arena_deinit(&arena);
    }
}

static int h2_on_stream_close(nghttp2_session *ng, int32_t id, uint32_t code, void *arg)
{
    struct h2_session *h = arg;
    struct h2_stream *st = nghttp2_session_get_stream_user_data(ng, id);

    if (st == NULL) {
        return 0;
    }
    h2_guard_count(h, code != NGHTTP2_NO_ERROR);
    h2_stream_free(st, st->data_done ? 0 : Q_ERESET);
    if (h->n_streams == 0) {
        timer_start(&h->session->timer, HTTP_IDLE_MS);
    }
    return 0;
}

/* --- output --- */

static ssize_t h2_read_data(nghttp2_session *ng, int32_t id, uint8_t *buf, size_t cap,
                            uint32_t *flags, nghttp2_data_source *src, void *arg)
{
    struct h2_stream *st = src->ptr;
    struct exchange *e = st->exchange;
    size_t n = e->out.n_bytes < cap ? e->out.n_bytes : cap;

    (void)buf;
    (void)arg;
    if (n == 0 && !e->ended) {
        if (e->aborted) { /* What was queued has left. */
            (void)nghttp2_submit_rst_stream(ng, NGHTTP2_FLAG_NONE, id, NGHTTP2_INTERNAL_ERROR);
        }
        return NGHTTP2_ERR_DEFERRED;
    }
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (e->ended && n == e->out.n_bytes) {
        *flags |= NGHTTP2_DATA_FLAG_EOF;
        if (st->has_trailers) {
            nghttp2_nv nv[16];
            size_t count = 0;
            *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
            for (; count < st->trailers.n && count < 16; count++) {
                const struct header *h = &st->trailers.v[count];
                nv[count] =
                    (nghttp2_nv){(uint8_t *)(uintptr_t)h->name.p, (uint8_t *)(uintptr_t)h->value.p,
                                 h->name.n, h->value.n, NGHTTP2_NV_FLAG_NONE};
            }
            (void)nghttp2_submit_trailer(ng, st->id, nv, count);
        }
        st->data_done = true;
    }
    return (ssize_t)n;
}

static int h2_send_data(nghttp2_session *ng, nghttp2_frame *f, const uint8_t *head, size_t n,
                        nghttp2_data_source *src, void *arg)
{
    struct h2_session *h = arg;
    struct h2_stream *st = src->ptr;

    (void)ng;
    (void)f;
    if (stream_unsent(h->session->stream) + h->out.n_bytes > H2_OUT_BYTES_MAX) {
        return NGHTTP2_ERR_WOULDBLOCK; /* on_drain goes on. */
    }
    st->moved_ms = h->sent_ms = loop_now_ms(h->session->loop);
    chunkq_add_copy(&h->out, head, 9);
    chunkq_move_n(&h->out, &st->exchange->out, n);
    return 0;
}

static ssize_t h2_send(nghttp2_session *ng, const uint8_t *p, size_t n, int flags, void *arg)
{
    struct h2_session *h = arg;

    (void)ng;
    (void)flags;
    if (stream_unsent(h->session->stream) + h->out.n_bytes > H2_OUT_BYTES_MAX) {
        return NGHTTP2_ERR_WOULDBLOCK;
    }
    chunkq_add_copy(&h->out, p, n);
    return (ssize_t)n;
}

static void h2_tell_progress(struct h2_session *h)
{
    LIST_EACH_SAFE (it, &h->busy) {
        struct h2_stream *st = LIST_ENTRY(it, struct h2_stream, busy_link);
        struct exchange *e = st->exchange;
        if (e->wants_writable) {
            exchange_progress(e, stream_unsent(h->session->stream));
        } else if (exchange_is_served(e) &&
                   e->out.n_bytes + e->early.n_bytes + st->withheld_bytes == 0) {
            list_remove(it);
        }
    }
}

void h2_pump(struct h2_session *h)
{
    struct session *s = h->session;

    if (s->closing) {
        return;
    }
    if (nghttp2_session_send(h->ng) != 0) {
        session_close(s);
        return;
    }
    stream_write(s->stream, &h->out);
    if (nghttp2_session_want_read(h->ng) == 0 && nghttp2_session_want_write(h->ng) == 0) {
        session_close_gently(s);
        return;
    }
    if (h->draining && h->n_streams == 0) {
        session_close_gently(s);
        return;
    }
    h2_tell_progress(h);
    /* Most pumps relay one event, which the connection's fixed cost covers. */
    if (!list_empty(&h->busy) || h->has_new_input || s->data_bytes > 0 ||
        stream_unsent(s->stream) > H2_UNCOUNTED_BYTES) {
        h2_guard_count_memory(s);
    }
}

static void h2_on_pump(struct loop_task *t)
{
    h2_pump(CONTAINER_OF(t, struct h2_session, pump));
}

/* --- the session --- */

static void h2_session_on_read(struct session *s, struct block *block, const char *p, size_t n)
{
    struct h2_session *h = s->proto;
    ssize_t rv = nghttp2_session_mem_recv(h->ng, (const uint8_t *)p, n);

    (void)block;
    if (s->closing) {
        return;
    }
    h->has_new_input = true;
    if (rv < 0) {
        metric_inc(METRIC_http_malformed_total);
        (void)nghttp2_session_send(h->ng); /* The GOAWAY that says why. */
        stream_write(s->stream, &h->out);
        session_close_gently(s);
    } else if (h2_guard_is_flooded(h)) {
        h2_pump(h); /* A client that reads may have sent all that before our SETTINGS. */
        if (h2_guard_is_flooded(h)) {
            metric_inc(METRIC_http_malformed_total);
            session_close(s);
        }
    }
    h2_pump_soon(h);
    if (s->closing || h->grown_bytes > SESSION_DEFERRED_BYTES) { /* Else the pump is soon enough. */
        h2_guard_count_memory(s);
    }
}

static void h2_session_on_eof(struct session *s)
{
    session_close(s);
}

static void h2_session_on_drain(struct session *s)
{
    h2_pump_soon(s->proto);
}

static void h2_session_on_gone(struct session *s, int status)
{
    struct h2_session *h = s->proto;

    loop_task_cancel(&h->pump);
    while (!list_empty(&h->streams)) {
        struct h2_stream *st = LIST_FIRST(&h->streams, struct h2_stream, link);
        h2_stream_free(st, st->data_done ? 0 : s->serve->draining ? Q_EDRAINING : status);
    }
    nghttp2_session_del(h->ng);
    chunkq_deinit(&h->out);
    mem_free(h);
}

static void h2_session_leave(struct session *s)
{
    h2_warn(s->proto);
}

static void h2_session_drain(struct session *s)
{
    struct h2_session *h = s->proto;

    h->draining = true;
    (void)nghttp2_submit_goaway(h->ng, NGHTTP2_FLAG_NONE,
                                nghttp2_session_get_last_proc_stream_id(h->ng), NGHTTP2_NO_ERROR,
                                NULL, 0);
    h2_pump_soon(h);
}

/* --- of an exchange --- */

static void h2_exchange_respond(struct exchange *e, int status, const struct headers *in,
                                int64_t length)
{
    struct h2_stream *st = h2_stream_of(e);
    nghttp2_nv *nv = arena_alloc(&e->arena, (in->n + 4) * sizeof *nv);
    nghttp2_data_provider data = {.source.ptr = st, .read_callback = h2_read_data};
    size_t n = 0;

#define H2_NV(name_, value_)                                                                    \
    ((nghttp2_nv){(uint8_t *)(uintptr_t)(name_).p, (uint8_t *)(uintptr_t)(value_).p, (name_).n, \
                  (value_).n, NGHTTP2_NV_FLAG_NONE})
    nv[n++] = H2_NV(SLICE(":status"), slice_str(arena_u64(&e->arena, (uint64_t)status)));
    nv[n++] = H2_NV(SLICE("date"), slice_str(serve_date(e->session->serve)));
    for (size_t i = 0; i < in->n; i++) {
        if (!header_is_hop_by_hop(in->v[i].name) &&
            !slice_eq(in->v[i].name, SLICE("content-length"))) {
            nv[n++] = H2_NV(in->v[i].name, in->v[i].value);
        }
    }
    if (length >= 0) {
        nv[n++] = H2_NV(SLICE("content-length"), slice_str(arena_u64(&e->arena, (uint64_t)length)));
    }
#undef H2_NV
    st->responded = true;
    st->moved_ms = loop_now_ms(e->session->loop);
    (void)nghttp2_submit_response(st->h2->ng, st->id, nv, n, &data);
    h2_pump_soon(st->h2);
}

static void h2_exchange_send(struct exchange *e)
{
    struct h2_stream *st = h2_stream_of(e);

    h2_stream_set_busy(st);
    (void)nghttp2_session_resume_data(st->h2->ng, st->id);
    h2_pump_soon(st->h2);
}

static void h2_exchange_end(struct exchange *e, const struct headers *trailers)
{
    struct h2_stream *st = h2_stream_of(e);

    if (trailers != NULL && trailers->n > 0) {
        st->trailers = *trailers;
        st->has_trailers = true;
    }
    h2_stream_set_busy(st);
    (void)nghttp2_session_resume_data(st->h2->ng, st->id);
    h2_pump_soon(st->h2);
}

/* The reset follows what is queued: h2_read_data() sends it then. */
static void h2_exchange_abort(struct exchange *e)
{
    struct h2_stream *st = h2_stream_of(e);

    if (e->out.n_bytes == 0) {
        (void)nghttp2_submit_rst_stream(st->h2->ng, NGHTTP2_FLAG_NONE, st->id,
                                        NGHTTP2_INTERNAL_ERROR);
    } else {
        (void)nghttp2_session_resume_data(st->h2->ng, st->id);
    }
    h2_pump_soon(st->h2);
}

/* The handler has accepted: who asked is told to go on. */
static void h2_exchange_wants_body(struct exchange *e)
{
    static const nghttp2_nv go_on = {(uint8_t *)(uintptr_t)":status", (uint8_t *)(uintptr_t)"100",
                                     7, 3, NGHTTP2_NV_FLAG_NONE};
    struct h2_stream *st = h2_stream_of(e);

    if (!e->request_ended && !e->responded &&
        slice_ieq(headers_get(&e->request.headers, "expect"), SLICE("100-continue"))) {
        (void)nghttp2_submit_headers(st->h2->ng, NGHTTP2_FLAG_NONE, st->id, NULL, &go_on, 1, NULL);
        h2_pump_soon(st->h2);
    }
    st->moved_ms = loop_now_ms(e->session->loop);
}

static bool h2_session_is_idle(struct session *s)
{
    const struct h2_session *h = s->proto;

    return h->n_streams == 0 && chunkq_empty(&h->out);
}

const struct session_ops h2_session_ops = {
    .on_read = h2_session_on_read,
    .on_eof = h2_session_on_eof,
    .is_idle = h2_session_is_idle,
    .on_drain = h2_session_on_drain,
    .on_gone = h2_session_on_gone,
    .leave = h2_session_leave,
    .drain = h2_session_drain,
    .count_memory = h2_guard_count_memory,
    .stalled_bytes = h2_guard_stalled_bytes,
    .shed = h2_guard_shed,
    .wants_body = h2_exchange_wants_body,
    .respond = h2_exchange_respond,
    .send = h2_exchange_send,
    .end = h2_exchange_end,
    .abort = h2_exchange_abort,
};

static nghttp2_session *h2_new(struct h2_session *h)
{
    nghttp2_session_callbacks *cb;
    nghttp2_option *option;
    nghttp2_session *ng;

    ASSERT(nghttp2_session_callbacks_new(&cb) == 0 && nghttp2_option_new(&option) == 0);
    nghttp2_session_callbacks_set_on_begin_frame_callback(cb, h2_guard_on_begin_frame);
    nghttp2_session_callbacks_set_on_begin_headers_callback(cb, h2_on_begin_headers);
    nghttp2_session_callbacks_set_on_header_callback(cb, h2_on_header);
    nghttp2_session_callbacks_set_on_frame_recv_callback(cb, h2_on_frame);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(cb, h2_on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(cb, h2_on_stream_close);
    nghttp2_session_callbacks_set_before_frame_send_callback(cb, h2_guard_before_frame);
    nghttp2_session_callbacks_set_send_callback(cb, h2_send);
    nghttp2_session_callbacks_set_send_data_callback(cb, h2_send_data);
    nghttp2_option_set_no_auto_window_update(option, 1);
    nghttp2_option_set_max_send_header_block_length(option, HTTP_HEAD_BYTES_MAX * 4);
    ASSERT(nghttp2_session_server_new2(&ng, cb, h, option) == 0);
    nghttp2_session_callbacks_del(cb);
    nghttp2_option_del(option);
    return ng;
}

void session_h2_start(struct session *s)
{
    static const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, H2_STREAMS_MAX},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, H2_WINDOW},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, HTTP_HEAD_BYTES_MAX}};
    struct h2_session *h = mem_zalloc(sizeof *h);

    h->session = s;
    list_init(&h->streams);
    list_init(&h->busy);
    chunkq_init(&h->out);
    loop_task_init(&h->pump, h2_on_pump);
    h->ng = h2_new(h);
    s->proto = h;
    s->ops = &h2_session_ops;
    timer_stop(&s->timer);
    timer_init(&s->timer, s->loop, h2_guard_on_timer);
    timer_start(&s->timer, s->serve->draining ? SESSION_FRESH_MS : HTTP_IDLE_MS);
    (void)nghttp2_submit_settings(h->ng, NGHTTP2_FLAG_NONE, settings, ARRAY_LEN(settings));
    (void)nghttp2_session_set_local_window_size(h->ng, NGHTTP2_FLAG_NONE, 0, H2_CONNECTION_WINDOW);
    h2_pump_soon(h);
}

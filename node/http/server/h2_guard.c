/* What a client of HTTP/2 may not do: pass over stream ids and come back to them, send a head that
 * cannot be held, open streams and leave them, cancel most of them, provoke frames and not read
 * them. */
#include "base/limits.h"
#include "base/metrics.h"
#include "node/http/server/h2.h"

#define H2_FIXED_BYTES         (40u << 10) /* nghttp2's buffers, tables and closed streams. */
#define H2_FRAME_BYTES         192         /* A frame in nghttp2's outbound queue. */
#define H2_ANONYMOUS_BYTES_MAX (6u << 20)  /* More than the largest heads on all streams. */

/* An id that the client has passed over is closed for ever; nghttp2 takes it for a stream that was
 * there. */
int h2_guard_on_begin_frame(nghttp2_session *ng, const nghttp2_frame_hd *hd, void *arg)
{
    struct h2_session *h = arg;
    int32_t back = (h->last_id - hd->stream_id) / 2;

    if (hd->type == NGHTTP2_CONTINUATION) {
        h->block_bytes += hd->length;
    } else {
        h->block_bytes = hd->type == NGHTTP2_HEADERS ? hd->length : 0;
    }
    if (hd->type != NGHTTP2_HEADERS || hd->stream_id % 2 == 0) {
        return 0;
    }
    if (hd->stream_id > h->last_id) {
        h->opened = -back < 64 ? h->opened << -back | 1 : 1;
        h->last_id = hd->stream_id;
    } else if (back < 64 && (h->opened >> back & 1) == 0) {
        metric_inc(METRIC_http_malformed_total);
        (void)nghttp2_session_terminate_session(ng, NGHTTP2_PROTOCOL_ERROR);
    }
    return 0;
}

/* A single header of over 64 KiB: nghttp2 gives the connection up, since it has lost the table of
 * headers, but this client must not come back with the same. Written by hand: :status 431 as a
 * literal that enters no table, the end of the stream. */
static void h2_guard_refuse_huge(struct h2_session *h)
{
    static const char status[] = {0x08, 3, '4', '3', '1'};

    LIST_EACH_SAFE (it, &h->streams) {
        const struct h2_stream *st = LIST_ENTRY(it, struct h2_stream, link);
        char head[9] = {0, 0, sizeof status, NGHTTP2_HEADERS,
                        NGHTTP2_FLAG_END_STREAM | NGHTTP2_FLAG_END_HEADERS};
        if (!st->begun) {
            for (int i = 0; i < 4; i++) {
                head[5 + i] = (char)(st->id >> (24 - 8 * i));
            }
            chunkq_add_copy(&h->out, head, sizeof head);
            chunkq_add_copy(&h->out, status, sizeof status);
        }
    }
}

int h2_guard_before_frame(nghttp2_session *ng, const nghttp2_frame *f, void *arg)
{
    (void)ng;
    if (f->hd.type == NGHTTP2_GOAWAY && f->goaway.error_code == NGHTTP2_COMPRESSION_ERROR) {
        h2_guard_refuse_huge(arg);
    }
    return 0;
}

/* Of the last 200 streams at most half may end by a reset. Who cancels that many is asked to go on
 * with a new connection, while what it still wants is answered here; who does not listen may open
 * no more streams. */
void h2_guard_count(struct h2_session *h, bool reset)
{
    h->n_recent++;
    h->n_reset += reset;
    if (h->n_reset > H2_RESETS_MAX) {
        metric_inc(METRIC_http_malformed_total);
        if (!h->calm) {
            (void)nghttp2_submit_shutdown_notice(h->ng);
        } else if (!h->draining) {
            h->draining = true;
            (void)nghttp2_submit_goaway(h->ng, NGHTTP2_FLAG_NONE, h->last_id,
                                        NGHTTP2_ENHANCE_YOUR_CALM, NULL, 0);
        }
        h->calm = true;
        h2_pump_soon(h);
    }
    if (h->n_recent >= H2_RESETS_WINDOW || h->n_reset > H2_RESETS_MAX) {
        h->n_recent = 0;
        h->n_reset = 0;
    }
}

/* How long a stream may stand still in the state that it is in; 0: for ever (it waits for us). */
static uint64_t h2_guard_stall_ms(const struct h2_stream *st)
{
    const struct exchange *e = st->exchange;

    if (!st->begun) {
        return HTTP_HEAD_MS;
    }
    if (!e->request_ended && !e->responded) {
        return e->body == EXCHANGE_BODY_DEFERRED ? 0 : HTTP_BODY_STALL_MS;
    }
    return e->out.n_bytes > 0 || e->ended || e->aborted ? HTTP_WRITE_STALL_MS : 0;
}

/* A client that opens streams and then does nothing would hold them for as long as it likes. */
void h2_guard_on_timer(struct timer *t)
{
    struct session *s = CONTAINER_OF(t, struct session, timer);
    struct h2_session *h = s->proto;
    uint64_t now_ms = loop_now_ms(s->loop);

    if (h->n_streams == 0) {
        (void)nghttp2_session_terminate_session(h->ng, NGHTTP2_NO_ERROR);
        h2_pump_soon(h);
        return;
    }
    LIST_EACH_SAFE (it, &h->streams) {
        struct h2_stream *st = LIST_ENTRY(it, struct h2_stream, link);
        uint64_t stall_ms = h2_guard_stall_ms(st);
        if (stall_ms == 0 || now_ms - st->moved_ms < stall_ms) {
            continue;
        }
        if (!st->begun) { /* No other frame may come between the pieces of a head. */
            session_close(s);
            return;
        }
        (void)nghttp2_submit_rst_stream(h->ng, NGHTTP2_FLAG_NONE, st->id, NGHTTP2_CANCEL);
    }
    timer_start(&s->timer, H2_CHECK_MS);
    h2_pump_soon(h);
}

/* --- memory --- */

/* nghttp2 queues a refusal for each stream beyond the limit, without a callback or a bound. */
bool h2_guard_is_flooded(struct h2_session *h)
{
    return nghttp2_session_get_outbound_queue_size(h->ng) > H2_QUEUED_FRAMES_MAX;
}

/* A proxy's next request may be a known caller's, so there only the listener's limits apply. */
bool h2_guard_is_full(const struct h2_session *h)
{
    return !h->session->is_known && h->anonymous_bytes > H2_ANONYMOUS_BYTES_MAX;
}

static size_t h2_guard_stream_bytes(const struct h2_stream *st)
{
    struct session_usage u = {.fixed_bytes = 0};

    exchange_add_usage(st->exchange, &u);
    return u.request_bytes[exchange_use(st->exchange)];
}

static void h2_guard_return_window(struct h2_stream *st)
{
    if (st->withheld_bytes > 0 && st->exchange->body != EXCHANGE_BODY_DEFERRED) {
        (void)nghttp2_session_consume_stream(st->h2->ng, st->id, st->withheld_bytes);
        st->withheld_bytes = 0;
        h2_pump_soon(st->h2);
    }
}

/* The windows are open before any credential is known, so only TCP can hold the start of a deferred
 * body back. That would delay known callers' streams too, so their connection takes one window. */
void h2_guard_count_memory(struct session *s)
{
    struct h2_session *h = s->proto;
    /* Huffman coding makes a header up to 8/5 of its size. */
    struct session_usage u = {.fixed_bytes = H2_FIXED_BYTES,
                              .queued_bytes =
                                  h->out.n_bytes + 2 * h->block_bytes +
                                  H2_FRAME_BYTES * nghttp2_session_get_outbound_queue_size(h->ng)};
    size_t deferred_bytes = 0;

    LIST_EACH (it, &h->busy) {
        struct h2_stream *st = LIST_ENTRY(it, struct h2_stream, busy_link);
        if (st->is_evicted) { /* It stays only if the client does not read its reset. */
            u.queued_bytes += h2_guard_stream_bytes(st);
        } else {
            exchange_add_usage(st->exchange, &u);
            h2_guard_return_window(st);
        }
        deferred_bytes += st->exchange->request_ended ? 0 : st->exchange->early.n_bytes;
    }
    h->anonymous_bytes =
        u.request_bytes[SESSION_USE_ANONYMOUS_DATA] + u.request_bytes[SESSION_USE_UNDECIDED];
    h->grown_bytes = 0;
    h->has_new_input = false;
    if (h->is_paused != (!s->is_known && deferred_bytes > SESSION_DEFERRED_BYTES)) {
        h->is_paused = !h->is_paused;
        (h->is_paused ? stream_pause : stream_resume)(s->stream);
    }
    session_memory_report(s, &u);
}

/* Returns what resetting @st would free of @use, or 0 if it must stay. */
static size_t h2_guard_weight(const struct h2_stream *st, enum session_use use, uint64_t grace_ms)
{
    const struct h2_session *h = st->h2;
    const struct exchange *e = st->exchange;
    uint64_t moved_ms = st->moved_ms;

    if (st->is_evicted || exchange_use(e) != use) {
        return 0;
    }
    /* With an open window, a response only waits for its turn. */
    if (e->out.n_bytes > 0 && h->sent_ms > moved_ms &&
        nghttp2_session_get_stream_remote_window_size(h->ng, st->id) > 0) {
        moved_ms = h->sent_ms;
    }
    return use != SESSION_USE_KNOWN || loop_now_ms(h->session->loop) >= moved_ms + grace_ms
               ? h2_guard_stream_bytes(st)
               : 0;
}

size_t h2_guard_stalled_bytes(struct session *s, uint64_t grace_ms)
{
    struct h2_session *h = s->proto;
    size_t bytes = 0;

    LIST_EACH (it, &h->streams) {
        const struct h2_stream *st = LIST_ENTRY(it, struct h2_stream, link);
        if (!st->is_evicted) {
            bytes += h2_guard_weight(st, SESSION_USE_KNOWN, grace_ms);
        } else if (loop_now_ms(s->loop) >= st->moved_ms + grace_ms) {
            bytes += h2_guard_stream_bytes(st);
        }
    }
    return bytes;
}

/* A stream is freed once its reset has left. If only such streams remain, the client reads none. */
bool h2_guard_shed(struct session *s, enum session_use use, uint64_t grace_ms)
{
    struct h2_session *h = s->proto;
    size_t most = 0;

    LIST_EACH (it, &h->streams) {
        const size_t bytes = h2_guard_weight(LIST_ENTRY(it, struct h2_stream, link), use, grace_ms);
        most = bytes > most ? bytes : most;
    }
    LIST_EACH (it, &h->streams) {
        struct h2_stream *st = LIST_ENTRY(it, struct h2_stream, link);
        if (h2_guard_weight(st, use, grace_ms) > (use == SESSION_USE_KNOWN ? 0 : most / 2)) {
            st->is_evicted = true;
            st->moved_ms = loop_now_ms(s->loop);
            (void)nghttp2_submit_rst_stream(h->ng, NGHTTP2_FLAG_NONE, st->id,
                                            NGHTTP2_ENHANCE_YOUR_CALM);
        }
    }
    h2_pump(h);
    return most > 0 || use != SESSION_USE_KNOWN;
}

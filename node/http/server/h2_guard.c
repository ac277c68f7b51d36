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

bool h2_guard_is_full(const struct h2_session *h)
{
    return h->anonymous_bytes > H2_ANONYMOUS_BYTES_MAX;
}

/* The windows are open before any credential is known, so only TCP can hold a deferred body back.
 * That delays the other streams too, but for no longer than the check takes. */
void h2_guard_count_memory(struct session *s)
{
    struct h2_session *h = s->proto;
    /* Huffman coding makes a header up to 8/5 of its size. */
    struct session_usage u = {.fixed_bytes = H2_FIXED_BYTES,
                              .queued_bytes =
                                  h->out.n_bytes + 2 * h->block_bytes +
                                  H2_FRAME_BYTES * nghttp2_session_get_outbound_queue_size(h->ng)};
    struct session_usage evicted = {.anonymous_bytes = 0};
    size_t deferred_bytes = 0;

    LIST_EACH (it, &h->streams) {
        const struct h2_stream *st = LIST_ENTRY(it, struct h2_stream, link);
        exchange_add_usage(st->exchange, st->is_evicted ? &evicted : &u);
        deferred_bytes += st->exchange->request_ended ? 0 : st->exchange->early.n_bytes;
    }
    u.queued_bytes += evicted.anonymous_bytes + evicted.authenticated_bytes;
    h->anonymous_bytes = u.anonymous_bytes + evicted.anonymous_bytes;
    h->grown_bytes = 0;
    if (h->is_paused != (deferred_bytes > SESSION_DEFERRED_BYTES)) {
        h->is_paused = !h->is_paused;
        (h->is_paused ? stream_pause : stream_resume)(s->stream);
    }
    session_memory_report(s, &u);
}

/* A stream is freed once its reset has left. Until then it counts as the known caller's memory. */
void h2_guard_reset_anonymous(struct session *s)
{
    struct h2_session *h = s->proto;

    LIST_EACH (it, &h->streams) {
        struct h2_stream *st = LIST_ENTRY(it, struct h2_stream, link);
        if (!st->exchange->is_authenticated && !st->is_evicted) {
            st->is_evicted = true;
            (void)nghttp2_submit_rst_stream(h->ng, NGHTTP2_FLAG_NONE, st->id,
                                            NGHTTP2_ENHANCE_YOUR_CALM);
        }
    }
    h2_guard_count_memory(s);
    h2_pump_soon(h);
}

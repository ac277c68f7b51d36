/* What a client of HTTP/2 may not do: pass over stream ids and come back to them, send a head that
 * cannot be held, open streams and leave them, cancel most of them. */
#include "base/limits.h"
#include "base/metrics.h"
#include "node/http/server/h2.h"

/* An id that the client has passed over is closed for ever; nghttp2 takes it for a stream that was
 * there. */
int h2_guard_on_begin_frame(nghttp2_session *ng, const nghttp2_frame_hd *hd, void *arg)
{
    struct h2_session *h = arg;
    int32_t back = (h->last_id - hd->stream_id) / 2;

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
        return HTTP_BODY_STALL_MS;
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

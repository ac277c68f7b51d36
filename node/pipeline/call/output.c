/* What a model call sends to its client, whether it comes from a provider, the cache or the gateway
 * itself. */
#include "base/body/document.h"
#include "node/pipeline/call/call.h"
#include "node/pipeline/request/agent.h"

void call_headers(struct req *r, struct headers *h)
{
    struct call *call = call_of(r);

    if (call->route_trace != NULL) {
        headers_add_static(h, SLICE("x-quorate-route-trace"), slice_str(call->route_trace));
    }
    /* The SDKs prefer this to Retry-After, which is the same time rounded up. */
    if (call->retry_after_ms > 0 && r->error.http == 429 &&
        strcmp(r->error.code, "upstream_rate_limited") == 0 &&
        r->error.retry_after_s == (call->retry_after_ms + 999) / 1000 &&
        r->error.retry_after_s <= RETRY_AFTER_S_MAX) {
        headers_set(h, "retry-after-ms",
                    slice_str(arena_u64(r->arena, (uint64_t)call->retry_after_ms)));
    }
}

struct slice call_stream_type(const struct call *call)
{
    return call->api->stream_type != NULL ? slice_str(call->api->stream_type)
                                          : SLICE("text/event-stream; charset=utf-8");
}

void call_stream_headers(struct headers *h)
{
    headers_set(h, "x-accel-buffering", SLICE("no")); /* Otherwise nginx buffers the stream. */
}

void call_trailers(struct call *call, struct headers *trailers)
{
    struct req *r = call->req;

    req_cost_headers(r, trailers);
    if (r->head_sent) { /* These were not known when the head was sent. */
        headers_add_str(trailers, "x-quorate-attempts", arena_u64(r->arena, r->record->attempts));
        headers_add_str(trailers, "x-quorate-provider", r->record->provider);
        headers_add_str(trailers, "x-quorate-model", r->record->model);
        if (r->record->lowered_output > 0) {
            headers_add_static(trailers, SLICE("x-quorate-max-tokens"),
                               arena_u64_slice(r->arena, (uint64_t)r->record->lowered_output));
        }
    }
}

void call_encode_stream(struct call *call, struct chunkq *piece, bool end)
{
    if (call->api->encode_stream != NULL) {
        call->api->encode_stream(call, piece, end);
    }
}

void call_filter_output(struct call *call, struct chunkq *q, enum filter_output part)
{
    if (call->seam != NULL) {
        seam_pass(call->seam, q);
    }
    for (unsigned stage = 0; call->req->filters != NULL && stage < STAGE_N_; stage++) {
        FILTER_EACH (it, call->req, output) {
            if (it->filter->stage == stage) {
                it->filter->output(it->state, q, part);
            }
        }
    }
    call_encode_stream(call, q, part == OUTPUT_LAST);
}

void call_filter_document(struct call *call, struct body_document *doc)
{
    for (unsigned stage = 0; call->req->filters != NULL && stage < STAGE_N_; stage++) {
        FILTER_EACH (it, call->req, document) {
            if (it->filter->stage == stage) {
                it->filter->document(it->state, doc);
            }
        }
    }
    if (body_document_is_parsed(doc)) {
        body_document_write(doc);
        body_document_reset(doc);
    }
    call_encode_stream(call, doc->bytes, true);
}

bool call_filters_output(const struct call *call)
{
    FILTER_EACH (it, call->req, output) {
        return true;
    }
    FILTER_EACH (it, call->req, document) {
        return true;
    }
    return call->api->encode_stream != NULL || call->seam != NULL;
}

void call_abort_stream(struct call *call, const struct dialect_error *e, struct slice event)
{
    struct req *r = call->req;
    struct chunkq q;
    struct buf b;

    buf_init(&b, (256u << 10) + (event.n > 0 ? 0 : e->response.n));
    chunkq_init(&q);
    if (event.n > 0) {
        dialect_own_error_event(r->dialect, event, &b);
    } else {
        struct dialect_error shaped = *e;
        shaped.model = call->facts != NULL ? call->facts->model : NULL;
        shaped.now_s = loop_wall_ms(r->worker->loop) / 1000;
        agent_shape_event(r, &shaped);
        dialect_error_event(r->dialect, &shaped, &b);
    }
    chunkq_add_copy(&q, b.p, b.n);
    if (call_is_restarted(call)) {
        seam_drop_unfinished(call->seam);
        seam_pass(call->seam, &q);
    }
    call_encode_stream(call, &q, true);
    (void)exchange_send(r->exchange, &q);
    chunkq_deinit(&q);
    buf_deinit(&b);
    exchange_abort(r->exchange);
}

/* Once the head of a stream has been sent, an error can only be an event. */
bool call_send_error(struct req *r)
{
    struct dialect_error e;

    if (!r->head_sent) {
        return false;
    }
    e = req_dialect_error(r);
    call_abort_stream(call_of(r), &e, SLICE(""));
    return true;
}

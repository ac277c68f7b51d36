/* Keep-alives for a client that is waiting for a stream.
 *
 * After a period of silence the client gets the head of the response, and then a comment or a ping
 * after each further period. This is not the commit point: other targets can still be tried. But
 * from then on a failure is reported as an error event instead of a status, which SDKs do not
 * retry. So the gateway retries for them (schedule.h), and sends no head while the request waits to
 * be admitted. */
#include "node/pipeline/call/call.h"
#include "node/pipeline/request/offload/borrow.h"

/* A provider's keep-alive is passed on after this much silence. */
#define KEEPALIVE_FORWARD_MS 500
/* An overdue keep-alive follows the admission within this time. */
#define KEEPALIVE_HELD_MS 250

/* OpenAI's Go SDK before 3.43 takes every blank line for the end of an event with JSON. Google's
 * SDKs cannot parse comments, and the one for Go needs a whole separator. */
static struct slice keepalive_bytes(const struct req *r)
{
    if (r->dialect == DIALECT_ANTHROPIC) {
        return SLICE("event: ping\ndata: {\"type\": \"ping\"}\n\n");
    }
    if (r->dialect == DIALECT_GEMINI) {
        return SLICE("\r\n\r\n");
    }
    return SLICE(": waiting\n");
}

static void keepalive_send_head(struct call *call)
{
    struct req *r = call->req;
    struct headers h;

    headers_init(&h, r->arena);
    headers_add_static(&h, SLICE("content-type"), call_stream_type(call));
    headers_add_static(&h, SLICE("cache-control"), SLICE("no-cache"));
    call_stream_headers(&h);
    req_response_headers(r, &h);
    r->head_sent = true;
    r->record->status = 200;
    exchange_respond(r->exchange, 200, &h, -1);
}

static uint64_t keepalive_silence_ms(const struct call *call)
{
    return loop_now_ms(call->req->worker->loop) - call->keepalive.output_ms;
}

static void keepalive_send(struct call *call)
{
    struct req *r = call->req;
    struct slice bytes = keepalive_bytes(r);
    struct chunkq q;

    if (!r->head_sent && !r->responded) {
        keepalive_send_head(call);
    }
    if (!r->responded || (r->step->is_between_events != NULL && r->step->is_between_events(r))) {
        chunkq_init(&q);
        chunkq_add_copy(&q, bytes.p, bytes.n);
        (void)exchange_send(r->exchange, &q);
        chunkq_deinit(&q);
    }
    call->keepalive.output_ms = loop_now_ms(r->worker->loop);
}

/* A request that shares the response to an identical one needs no admission of its own. */
static bool keepalive_is_held(const struct call *call)
{
    const struct req *r = call->req;

    return !call->keepalive.is_admitted && call->hedge == NULL && !r->head_sent && !r->responded &&
           r->log.waits.current != REQ_WAIT_CACHE;
}

static void keepalive_on_timer(struct timer *t)
{
    struct call *call = CONTAINER_OF(t, struct call, keepalive.timer);
    struct req *r = call->req;

    if (borrow_postpones_timer(r, t) || r->exchange == NULL || r->error.http != 0) {
        return;
    }
    if (keepalive_is_held(call)) {
        timer_start(t, KEEPALIVE_HELD_MS);
        return;
    }
    if (keepalive_silence_ms(call) >= r->worker->quiet_ms) {
        keepalive_send(call);
    }
    timer_start(t, r->worker->quiet_ms - keepalive_silence_ms(call));
}

void call_keepalive_forward(struct call *call)
{
    if (call->keepalive.started && keepalive_silence_ms(call) >= KEEPALIVE_FORWARD_MS) {
        keepalive_send(call);
    }
}

void call_keepalive_start(struct req *r)
{
    struct call *call = call_of(r);
    struct call_keepalive *k = &call->keepalive;

    if (call->facts != NULL && call->facts->stream && r->worker->quiet_ms > 0 && !k->started) {
        k->started = true;
        k->output_ms = loop_now_ms(r->worker->loop);
        timer_init(&k->timer, r->worker->loop, keepalive_on_timer);
        timer_start(&k->timer, r->worker->quiet_ms);
    }
}

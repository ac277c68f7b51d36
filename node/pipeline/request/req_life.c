/* Signs of life for who waits for a stream. After a short grace the client gets the head of the
 * answer, then a comment (Anthropic: a ping) whenever nothing else has come for as long. Nothing of
 * an answer has been sent by that: other candidates are tried as before. A failure that would have
 * had a status is an error event by then. */
#include "node/pipeline/request/req.h"

static struct slice life_sign(enum dialect d)
{
    return d == DIALECT_ANTHROPIC ? SLICE("event: ping\ndata: {\"type\": \"ping\"}\n\n")
           : d == DIALECT_GEMINI  ? SLICE("\r\n") /* Google's SDKs take a comment for an answer. */
                                  : SLICE(": waiting\n\n");
}

static void life_open(struct req *r)
{
    struct headers h;

    headers_init(&h, r->arena);
    headers_add_static(&h, SLICE("content-type"), req_stream_type(r));
    headers_add_static(&h, SLICE("cache-control"), SLICE("no-cache"));
    req_stream_headers(&h);
    req_common_headers(r, &h);
    r->opened = true;
    r->record->status = 200;
    exchange_respond(r->exchange, 200, &h, -1);
}

static void life_on_timer(struct timer *t)
{
    struct req *r = CONTAINER_OF(t, struct req, life);
    struct slice sign = life_sign(r->dialect);
    struct chunkq q;

    if (r->exchange == NULL || r->error.http != 0) {
        return;
    }
    if (!r->opened && !r->answered) {
        life_open(r);
    }
    if (!r->spoke && (!r->answered || (r->attempt != NULL && attempt_may_speak(r->attempt)))) {
        chunkq_init(&q);
        chunkq_add_copy(&q, sign.p, sign.n);
        (void)exchange_send(r->exchange, &q);
        chunkq_deinit(&q);
    }
    r->spoke = false;
    timer_start(&r->life, r->worker->quiet_ms);
}

void req_life_start(struct req *r)
{
    if (r->facts->stream && r->worker->quiet_ms > 0 && !r->watched) {
        r->watched = true;
        timer_init(&r->life, r->worker->loop, life_on_timer);
        timer_start(&r->life, r->worker->quiet_ms);
    }
}

void req_life_stop(struct req *r)
{
    if (r->watched) {
        timer_stop(&r->life);
    }
}

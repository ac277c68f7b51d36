/* POST transcript?key=NAME: runs a chat completion through the whole gateway, and returns the
 * response together with what was exchanged with providers. */
#include "node/admin/api/api_i.h"
#include "node/http/server/subrequest.h"
#include "node/http/server/transcript.h"

#define TRANSCRIBE_BYTES_MAX (64u << 10)

struct transcribe { /* In the call's arena. */
    struct call *call;
    struct transcript transcript;
    struct headers headers; /* The gateway's own, from the response. */
};

static void transcribe_on_head(void *owner, int status, const struct headers *h)
{
    struct transcribe *t = owner;

    (void)status;
    for (size_t i = 0; i < h->n; i++) {
        if (slice_starts(h->v[i].name, SLICE("x-quorate-"))) {
            headers_add(&t->headers, h->v[i].name, h->v[i].value);
        }
    }
}

static void transcribe_on_end(void *owner, int status, struct slice response)
{
    struct transcribe *t = owner;
    struct call *c = t->call;
    struct jsonw w;

    c->inner = NULL;
    jsonw_init_obj(&w, &c->out);
    jsonw_ki64(&w, "status", status);
    jsonw_kobj(&w, "headers");
    for (size_t i = 0; i < t->headers.n; i++) {
        jsonw_key_slice(&w, t->headers.v[i].name);
        jsonw_slice(&w, t->headers.v[i].value);
    }
    jsonw_obj_end(&w);
    jsonw_kslice(&w, "response", response);
    jsonw_ki64(&w, "reasoning_allowance", t->transcript.reasoning_allowance);
    jsonw_key(&w, "exchanges");
    transcript_write(&t->transcript, &w);
    jsonw_obj_end(&w);
    call_reply(c, 200);
}

static void transcribe_send(struct call *c)
{
    const struct slice key = call_param(c, "key");
    struct transcribe *t;
    struct headers h;

    t = arena_zalloc(&c->arena, sizeof *t);
    t->call = c;
    t->transcript.arena = &c->arena;
    headers_init(&t->headers, &c->arena);
    headers_init(&h, &c->arena);
    headers_add_str(&h, "content-type", "application/json");
    headers_add_str(&h, "x-quorate-include-cost", "1"); /* This also bypasses the cache. */
    headers_add(&h, SLICE("x-quorate-user"), c->who);
    c->inner = subrequest_relay(c->exchange,
                                &(struct subrequest_relay){.to = c->api->cfg.gateway,
                                                           .key = key,
                                                           .path = SLICE("/v1/chat/completions"),
                                                           .body = buf_slice(&c->body),
                                                           .headers = &h,
                                                           .on_head = transcribe_on_head,
                                                           .on_end = transcribe_on_end,
                                                           .owner = t,
                                                           .transcript = &t->transcript});
}

/* The call has passed the Raft loop, so the worker knows a key or a profile that was just
 * applied. */
static void transcribe_on_current(struct call *c)
{
    call_stream(c, transcribe_send);
}

void transcribe_post(struct call *c)
{
    const struct slice key = call_param(c, "key");

    if (key.n == 0 || slice_starts(key, SLICE("qk-")) || c->body.n == 0 ||
        c->body.n > TRANSCRIBE_BYTES_MAX) {
        call_refuse(c, 400, "invalid_request",
                    "Expected the name of a key in ?key=, and a chat completion request of at most "
                    "64 KiB.");
        return;
    }
    call_to_raft(c, transcribe_on_current, true);
}

/* The request body: buffering and access. body_memory.c limits the memory that it occupies. */
#include "node/pipeline/request/record/last_prompt.h"
#include "node/pipeline/request/req.h"

enum step_result req_body_too_large(struct req *r, uint64_t bytes_max)
{
    return req_fail(
        r, 413, "request_too_large", "The request body exceeds the limit of %llu bytes%s.",
        (unsigned long long)bytes_max,
        bytes_max == r->worker->body_bytes_max ? " (the node setting limits.body)" : "");
}

static enum step_result req_body_wait(struct req *r)
{
    const struct endpoint *e = r->endpoint;
    uint64_t max = r->worker->body_bytes_max;

    if (e->body != ENDPOINT_BODY_BUFFER) {
        return STEP_NEXT;
    }
    max = e->body_bytes_max < max ? e->body_bytes_max : max;
    if (r->body.too_large || r->body.data.n_bytes > max) {
        r->body.discard = true;
        return e->handler->refuse_body != NULL ? e->handler->refuse_body(r, max)
                                               : req_body_too_large(r, max);
    }
    return r->body.done ? STEP_NEXT : STEP_WAIT;
}

/* The size is checked once the body has ended. Until then the node's own limit bounds it. */
static bool req_body_accept(struct req *r, const char *p, size_t n)
{
    (void)r;
    (void)p;
    (void)n;
    return true;
}

const struct req_step req_body_step = {"body", .run = req_body_wait, .on_body = req_body_accept};

struct slice req_body_text(struct req *r)
{
    size_t n = r->body.data.n_bytes;

    if (r->body.text.p == NULL || r->body.text.n != n) {
        char *text = arena_alloc(r->arena, n + 1);
        r->body.text = slice_of(text, chunkq_peek(&r->body.data, 0, text, n));
    }
    return r->body.text;
}

struct body req_body(const struct req *r)
{
    return chat_body(r->body.scan, &r->body.data);
}

void req_body_take(struct req *r, struct chunkq *body)
{
    last_prompt_note(r);
    chunkq_deinit(&r->body.data);
    chunkq_move(&r->body.data, body);
    r->body.text.p = NULL;
    r->body.version++;
    r->log.input_preview = (struct slice){0};
}

void req_body_replace(struct req *r, struct slice body)
{
    struct chunkq q;

    chunkq_init(&q);
    chunkq_add_copy(&q, body.p, body.n);
    req_body_take(r, &q);
}

/* The request body: buffering, access, and the limit on the memory that large bodies occupy.
 *
 * A body over BODY_SMALL_BYTES counts with its announced length from its first byte. Under pressure
 * some uploads then succeed, rather than all of them failing halfway. */
#include "base/limits.h"
#include "node/http/server/trim.h"
#include "node/pipeline/request/req.h"

enum step_result req_body_too_large(struct req *r, uint64_t bytes_max)
{
    return req_fail(r, 413, "request_too_large",
                    "The request body exceeds the limit of %llu bytes.",
                    (unsigned long long)bytes_max);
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

struct slice req_body_text(const struct req *r)
{
    size_t n = r->body.data.n_bytes;
    char *text = arena_alloc(r->arena, n + 1);

    return slice_of(text, chunkq_peek(&r->body.data, 0, text, n));
}

void req_body_copy(const struct req *r, struct buf *ret)
{
    buf_init(ret, r->body.data.n_bytes + 1);
    if (buf_reserve(ret, r->body.data.n_bytes + 1) != NULL) {
        ret->n = chunkq_peek(&r->body.data, 0, ret->p, r->body.data.n_bytes);
    }
}

void req_body_replace(struct req *r, struct slice body)
{
    chunkq_deinit(&r->body.data);
    chunkq_init(&r->body.data);
    chunkq_add_copy(&r->body.data, body.p, body.n);
}

/* --- memory --- */

static void req_memory_on_timer(struct timer *t)
{
    struct req_bodies *all = CONTAINER_OF(t, struct req_worker, trim_timer)->bodies;

    if (trim_memory()) {
        atomic_store(&all->freed_bytes, 0);
    } else {
        timer_start(t, BODY_TRIM_MS);
    }
}

void req_body_init_worker(struct req_worker *w)
{
    timer_init(&w->trim_timer, w->loop, req_memory_on_timer);
}

static bool req_memory_count(struct req *r, uint64_t bytes)
{
    struct req_bodies *all = r->worker->bodies;
    uint64_t more = bytes - r->body.counted;

    if (atomic_fetch_add(&all->bytes, more) + more > all->bytes_max) {
        atomic_fetch_sub(&all->bytes, more);
        return false;
    }
    r->body.counted = bytes;
    return true;
}

bool req_body_reserve(struct req *r, uint64_t bytes, struct req_error *ret)
{
    static const char message[] = "This node is receiving too many large requests. Retry shortly.";

    if (bytes <= BODY_SMALL_BYTES || bytes <= r->body.counted ||
        req_memory_count(r, (bytes + BODY_SMALL_BYTES) & ~(uint64_t)(BODY_SMALL_BYTES - 1))) {
        return true;
    }
    *ret = (struct req_error){.http = 503,
                              .code = "overloaded",
                              .message = message,
                              .retry_after_s = 1,
                              .should_retry = 1};
    return false;
}

void req_body_release(struct req *r)
{
    struct req_bodies *all = r->worker->bodies;

    chunkq_deinit(&r->body.data);
    if (r->body.counted == 0) {
        return;
    }
    atomic_fetch_sub(&all->bytes, r->body.counted);
    if (atomic_fetch_add(&all->freed_bytes, r->body.counted) + r->body.counted >= BODY_TRIM_BYTES &&
        !timer_is_running(&r->worker->trim_timer)) {
        /* The blocks themselves are freed a moment later. */
        timer_start(&r->worker->trim_timer, BODY_TRIM_MS);
    }
    r->body.counted = 0;
}

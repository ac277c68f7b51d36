/* Large request bodies: all of them together have a bound, and their memory goes back to the
 * system.
 *
 * A body over BODY_SMALL_BYTES counts from its first byte with the length that its head announces,
 * so that those which fit get through where all of them would break off half-way. */
#include "base/limits.h"
#include "node/http/server/trim.h"
#include "node/pipeline/request/req.h"

static void req_memory_on_timer(struct timer *t)
{
    struct req_bodies *all = CONTAINER_OF(t, struct req_worker, trim_timer)->bodies;

    if (trim_memory()) {
        atomic_store(&all->freed_bytes, 0);
    } else {
        timer_start(t, BODY_TRIM_MS);
    }
}

void req_memory_init(struct req_worker *w)
{
    timer_init(&w->trim_timer, w->loop, req_memory_on_timer);
}

static bool req_memory_count(struct req *r, uint64_t bytes)
{
    struct req_bodies *all = r->worker->bodies;
    uint64_t more = bytes - r->body_counted;

    if (atomic_fetch_add(&all->bytes, more) + more > all->bytes_max) {
        atomic_fetch_sub(&all->bytes, more);
        return false;
    }
    r->body_counted = bytes;
    return true;
}

bool req_memory_take(struct req *r, uint64_t bytes, struct req_error *ret)
{
    static const char message[] = "Too many large requests are being read; retry.";

    if (bytes <= BODY_SMALL_BYTES || bytes <= r->body_counted ||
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

void req_memory_release(struct req *r)
{
    struct req_bodies *all = r->worker->bodies;

    if (r->body_counted == 0) {
        return;
    }
    atomic_fetch_sub(&all->bytes, r->body_counted);
    if (atomic_fetch_add(&all->freed_bytes, r->body_counted) + r->body_counted >= BODY_TRIM_BYTES &&
        !timer_is_running(&r->worker->trim_timer)) {
        timer_start(&r->worker->trim_timer,
                    BODY_TRIM_MS); /* The memory itself goes a moment later. */
    }
    r->body_counted = 0;
}

/* Drills (base/spec/drill.h) simulate a provider's fault instead of calling it. Retries, health and
 * the client's response all behave as if the fault were real. */
#include "base/check.h"
#include "base/clock.h"
#include "node/pipeline/attempt/attempt.h"

#define DRILL_SLOW_MS 5000

static void drill_respond(struct attempt *a, int status)
{
    static const char body[] = "{\"error\":{\"message\":\"Fault injection (drill): no provider was "
                               "called.\",\"type\":\"server_error\",\"code\":null}}";
    struct block *block = block_new(sizeof body - 1);
    struct headers h;

    a->upstream.drilled = true;
    headers_init(&h, &a->arena);
    headers_add_static(&h, SLICE("content-type"), SLICE("application/json"));
    attempt_on_head(a, status, &h);
    memcpy(block->data, body, sizeof body - 1);
    attempt_on_body(a, block, block->data, sizeof body - 1);
    block_unref(block);
    attempt_on_end(a);
}

static void drill_step(struct timer *t)
{
    static const int statuses[] = {SPEC_FAULT_STATUSES};
    static const struct fetch_failure lost = {.status = Q_EREFUSED,
                                              .stage = FETCH_CONNECTING,
                                              .why = "a drill simulated a connection failure"};
    static const struct fetch_failure late = {
        .status = Q_ETIMEDOUT, .stage = FETCH_SENT, .why = "a drill simulated a timeout"};
    struct attempt *a = CONTAINER_OF(t, struct attempt, upstream.timer);
    int fault = a->candidate.provider->spec.drill.fault;

    if (fault == SPEC_FAULT_UNREACHABLE) {
        attempt_on_fail(a, &lost);
    } else if (fault == SPEC_FAULT_SLOW && a->upstream.delay_us < DRILL_SLOW_MS * 1000) {
        attempt_on_fail(a, &late); /* The route's timeout is shorter than the delay. */
    } else if (fault == SPEC_FAULT_SLOW) {
        a->upstream.delayed = false;
        attempt_send_now(a);
    } else {
        ASSERT((size_t)(fault - SPEC_FAULT_STATUS) < ARRAY_LEN(statuses));
        drill_respond(a, statuses[fault - SPEC_FAULT_STATUS]);
    }
}

static uint64_t drill_wait_ms(const struct attempt *a)
{
    uint64_t first_ms = route_timeouts(&a->call->plan, &a->candidate).first_byte_ms;

    return first_ms > 0 && first_ms < DRILL_SLOW_MS ? first_ms : DRILL_SLOW_MS;
}

bool attempt_drill(struct attempt *a)
{
    const struct spec_drill *d = &a->candidate.provider->spec.drill;
    uint64_t wait_ms = 1;

    if (loop_cluster_ms(a->worker->loop) >= d->until_ms ||
        (int64_t)rng_below(&a->worker->rng, 100) >= d->percent) {
        return false;
    }
    record_why(a->req->record, "A drill injected a fault for %.*s.",
               SLICE_FMT(a->candidate.provider->name));
    if (d->fault == SPEC_FAULT_SLOW) {
        wait_ms = drill_wait_ms(a);
        a->upstream.delayed = true;
        a->upstream.delay_us = wait_ms * 1000;
    }
    a->upstream.sent_us = a->req->log.sent_us = loop_now_us(a->worker->loop);
    timer_init(&a->upstream.timer, a->worker->loop, drill_step);
    timer_start(&a->upstream.timer, wait_ms);
    return true;
}

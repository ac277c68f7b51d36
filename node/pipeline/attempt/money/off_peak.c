#include "node/pipeline/attempt/money/off_peak.h"

#include "node/pipeline/request/offload/borrow.h"

void off_peak_set_tier(const struct attempt *a)
{
    struct chat_usage *u = answer_amend_usage(a->relay.parser);
    const int64_t now_ms = attempt_wall_ms(a);
    const uint64_t now_us = a->req != NULL ? borrow_now_us(a->req) : loop_now_us(a->worker->loop);
    const uint64_t sent_us = a->upstream.sent_us;
    const int64_t took_ms =
        sent_us > 0 && sent_us < now_us ? (int64_t)(now_us - sent_us) / 1000 : 0;

    u->tier = price_tier_between(a->price, u->tier, now_ms - took_ms, now_ms);
}

#include "node/pipeline/attempt/delivery.h"

#include "base/plant.h"
#include "node/pipeline/attempt/cost.h"

/* These are averages. The bounds that budgets count would be several times too much for a bill. */
#define DELIVERY_TEXT_BYTES  4    /* Of a token. */
#define DELIVERY_AUDIO_BYTES 3200 /* 50 ms of 16-bit samples at 24 kHz, in base64. */

#define DELIVERY_SLOW_MS 1000 /* A provider that has waited so long may have given up on us. */

bool delivery_is_for_customer(const struct attempt *a)
{
    return gov_is_for_customer(a->reservation.open);
}

static bool delivery_has_failed(const struct attempt *a, bool is_error)
{
    const struct attempt_delivery *d = &a->delivery;
    const uint64_t paused_ms =
        d->paused_ms + (a->relay.paused ? loop_now_ms(a->worker->loop) - d->paused_at_ms : 0);

    if (d->is_stopped || a->upstream.client_gave_up) {
        return false;
    }
    /* SDKs close the connection at the provider's error event, which is no hanging up. */
    if (a->relay.parser != NULL && a->stream && attempt_stream_has_failed(a)) {
        return true;
    }
    return is_error && paused_ms < DELIVERY_SLOW_MS;
}

/* Only a bound on the prompt is known. Stored context and media can make that far too large. */
static uint64_t delivery_prompt_tokens(const struct attempt *a)
{
    const int64_t bound = a->reservation.facts.prompt;

    return (uint64_t)i128_min(i128_max(bound, 0), a->delivery.request_bytes) / DELIVERY_TEXT_BYTES;
}

/* Returns false if nothing was delivered. A client that has left is served by the drain. */
static bool delivery_usage(const struct attempt *a, struct chat_usage *ret)
{
    const struct attempt_delivery *d = &a->delivery;
    const struct chat_usage *told = NULL;
    uint64_t text = d->text_bytes, *tokens = ret->parts[0].tokens;

    usage_clear(ret);
    if (a->relay.parser != NULL && a->upstream.verdict == PROVIDER_OK &&
        (a->sm.state == ATTEMPT_RELAYING || a->sm.state == ATTEMPT_DRAINING)) {
        text += chat_answer_output_bytes(a->relay.parser);
        told = answer_partial_usage(a->relay.parser);
        told = told != NULL ? told : chat_answer_usage(a->relay.parser);
    }
    if (text + d->audio_bytes == 0 && !(a->sm.state == ATTEMPT_RELAYING && a->relay.raw)) {
        return false;
    }
    if (told != NULL && told->input_tokens > 0 && told->n_parts > 0 && !told->odd &&
        !told->total_only) {
        ret->parts[0] = told->parts[0];
        ret->tier = told->tier;
        ret->write_told = told->write_told;
    } else {
        ret->parts[0] = (struct usage_part){.tokens[BUCKET_INPUT] = delivery_prompt_tokens(a)};
    }
    /* A count from the start of a stream says nothing of its output. */
    if (ret->parts[0].tokens[BUCKET_OUTPUT] < text / DELIVERY_TEXT_BYTES / 2 + 1) {
        tokens[BUCKET_OUTPUT] = (text + DELIVERY_TEXT_BYTES - 1) / DELIVERY_TEXT_BYTES;
    }
    tokens[BUCKET_OUTPUT_AUDIO] += d->audio_bytes / DELIVERY_AUDIO_BYTES;
    usage_supply(
        ret, (struct usage_part[]) { ret->parts[0] } -> tokens);
    return true;
}

void delivery_settle(struct attempt *a, struct gov_actual *actual)
{
    struct gov_actual delivered = {.error = true};
    struct chat_usage u;

    if (!delivery_is_for_customer(a) || !delivery_has_failed(a, actual->error) ||
        PLANTED(failure_is_billed)) {
        return;
    }
    if (delivery_usage(a, &u)) {
        cost_of_usage(a, &u, &delivered);
    }
    actual->error = true;
    gov_actual_forgive(actual, bound_counted(&delivered.cost, COUNTED_CHARGED));
    if (actual->is_estimate) { /* Statements show these, and a bound is no count. */
        actual->input_tokens = delivered.input_tokens;
        actual->cached_tokens = delivered.cached_tokens;
        actual->cache_write_tokens = delivered.cache_write_tokens;
        actual->output_tokens = delivered.output_tokens;
    }
}

#include "node/pipeline/attempt/money/estimate.h"

#include "base/check.h"
#include "node/llm/bound/gauge.h"
#include "node/pipeline/attempt/attempt.h"
#include "node/pricing/guess.h"

#define ESTIMATE_AUDIO_BYTES      3200 /* A token: 50 ms of 16-bit samples at 24 kHz, in base64. */
#define ESTIMATE_CACHEABLE_TOKENS 1024 /* Few vendors cache a shorter prompt. */

static uint64_t estimate_text(uint64_t bytes)
{
    return (bytes + LIKELY_BYTES_PER_TOKEN - 1) / LIKELY_BYTES_PER_TOKEN;
}

/* --- the prompt --- */

/* A request of a very different size is probably another conversation with the same opening. */
static void estimate_from_earlier(struct attempt_estimate *e, struct gauge g)
{
    const struct earlier_turn was = earlier_turn_get(&e->turn);
    const uint64_t bytes = e->turn.request_bytes;

    if (was.tokens == 0 || was.refers != e->turn.refers || bytes > 2 * was.request_bytes ||
        2 * bytes < was.request_bytes) {
        return;
    }
    if (!was.refers || bytes < was.request_bytes) {
        e->prompt = was.tokens * bytes / was.request_bytes;
    } else {
        e->prompt =
            was.tokens + MIN(g.tokens - g.repeated, estimate_text(bytes - was.request_bytes));
    }
    e->cached = MIN(was.tokens, e->prompt * was.cached / was.tokens);
    if (was.cached > 0) {
        e->cached = MAX(e->cached, MIN(g.repeated, was.tokens));
    }
}

void estimate_remember_stored(const struct attempt *a)
{
    earlier_turn_put(
        (struct earlier_turn){.key = a->estimate.stored_key, .at_ms = loop_now_ms(a->worker->loop)},
        chat_answer_usage(a->relay.parser));
}

/* The request has only what is new, and the provider adds the rest. */
static void estimate_add_stored(struct attempt *a)
{
    const struct slice id =
        body_string(body_get(req_body(a->req), "previous_response_id"), &a->arena);
    const struct earlier_turn was =
        earlier_turn_get(&(struct earlier_turn){.key = earlier_turn_stored(a, row_response_key(id)),
                                                .at_ms = loop_now_ms(a->worker->loop)});

    a->estimate.prompt += was.tokens;
    a->estimate.gauged += was.tokens;
    a->estimate.cached += was.cached;
}

void estimate_read_request(struct attempt *a)
{
    struct attempt_estimate *e = &a->estimate;
    const struct chat_facts *f = a->translation.facts;
    struct gauge g;

    if (e->is_read || a->req == NULL) {
        return;
    }
    g = gauge_body(attempt_body(a), f->refers || attempt_is_passthrough(a));
    e->is_read = true;
    e->refers = f->refers;
    e->prompt = e->gauged = g.tokens;
    e->cached = g.repeated;
    e->choices = (uint64_t)MAX(f->n, 1);
    e->tier = f->tier == USAGE_TIER_STANDARD ? f->likely_tier : USAGE_TIER_STANDARD;
    if (e->turn.key == 0) {
        e->turn = earlier_turn_of(a);
    }
    estimate_from_earlier(e, g);
    if (f->state) {
        estimate_add_stored(a);
    }
}

static void estimate_set_prompt(const struct attempt *a, uint64_t prompt, uint64_t cached,
                                uint64_t tokens[BUCKET_N_])
{
    if (a->admission.facts.prompt >= 0) {
        prompt = MIN(prompt, (uint64_t)a->admission.facts.prompt);
    }
    if (prompt >= ESTIMATE_CACHEABLE_TOKENS && a->price != NULL &&
        a->price->price.cache_read_pusd >= 0) {
        tokens[BUCKET_CACHE_READ] = MIN(cached, prompt);
    }
    tokens[BUCKET_INPUT] = prompt - tokens[BUCKET_CACHE_READ];
}

/* --- the output --- */

static uint64_t estimate_within_limit(const struct attempt *a, uint64_t output)
{
    const struct quote_facts *f = &a->admission.facts;

    if (f->metered) {
        return MIN(output, (uint64_t)f->metered_output);
    }
    if (f->output >= 0 && a->admission.limit_rule != LIMIT_OMITTED) {
        return (uint64_t)MIN(output, (i128)f->output * MAX(a->estimate.choices, 1));
    }
    return output;
}

static uint64_t estimate_output_seen(const struct attempt *a)
{
    if (a->api->output != CALL_OUTPUT_TEXT || upstream_has_error(&a->upstream)) {
        return estimate_text(a->delivery.text_bytes);
    }
    if (a->stream) {
        return estimate_text(chat_answer_prose_bytes(a->relay.parser));
    }
    if (a->relay.hold.n_bytes > 0) {
        return gauge_body(body_of_chunks(&a->relay.hold), true).tokens;
    }
    return estimate_text(chat_answer_text_bytes(a->relay.parser));
}

/* Raises the output in @tokens, of which @told have been reported, to @seen tokens of text. */
static void estimate_set_output(const struct attempt *a, uint64_t told, uint64_t seen,
                                uint64_t tokens[BUCKET_N_])
{
    const uint64_t text = estimate_within_limit(a, seen);
    const uint64_t audio = a->delivery.audio_bytes / ESTIMATE_AUDIO_BYTES;

    /* A count from the start of a stream says nothing of its output. */
    if (2 * told < text + audio) {
        tokens[BUCKET_OUTPUT] += text - MIN(text, told);
        tokens[BUCKET_OUTPUT_AUDIO] += estimate_within_limit(a, text + audio) - text;
    }
}

/* --- both --- */

/* Starts from what the response has said, such as its model and tier. Returns whether that includes
 * the prompt's tokens, which are then in @tokens with the output so far. */
static bool estimate_begin(struct attempt *a, struct chat_usage *ret, uint64_t tokens[BUCKET_N_])
{
    estimate_read_request(a);
    *ret = *answer_amend_usage(a->relay.parser);
    ret->estimated = true;
    ret->cost_told = ret->cost_told && a->price == NULL && !ret->odd;
    if (ret->tier == USAGE_TIER_STANDARD) {
        ret->tier = a->estimate.tier;
    }
    if (ret->odd) {
        ret->tools = (struct usage_tools){0};
        ret->units = (struct usage_units){0};
        ret->citation_tokens = 0;
    }
    if (!ret->known || ret->odd || ret->total_only || ret->input_tokens == 0) {
        return false;
    }
    memcpy(tokens, ret->parts[0].tokens, sizeof ret->parts[0].tokens);
    return true;
}

void estimate_usage(struct attempt *a, struct chat_usage *ret)
{
    const struct attempt_estimate *e = &a->estimate;
    uint64_t tokens[BUCKET_N_] = {0}, seen;

    if (e->supplied != NULL) {
        *ret = *e->supplied;
        return;
    }
    seen = estimate_output_seen(a);
    if (estimate_begin(a, ret, tokens)) {
        estimate_set_output(a, ret->output_tokens, seen, tokens);
    } else if (ret->total_only && !ret->odd) {
        /* Hidden reasoning is what the prompt cannot account for. */
        const uint64_t total = ret->input_tokens;
        estimate_set_prompt(a, total - MIN(total, seen), e->cached, tokens);
        tokens[BUCKET_OUTPUT] =
            estimate_within_limit(a, total - tokens[BUCKET_INPUT] - tokens[BUCKET_CACHE_READ]);
    } else {
        estimate_set_prompt(a, e->prompt, e->cached, tokens);
        estimate_set_output(a, 0, seen, tokens);
    }
    usage_supply(ret, tokens);
}

void estimate_delivered(struct attempt *a, struct chat_usage *ret)
{
    const struct attempt_estimate *e = &a->estimate;
    uint64_t tokens[BUCKET_N_] = {0}, told = 0;

    if (!estimate_begin(a, ret, tokens) || e->supplied != NULL) {
        /* Any other request may have put the prompt into the provider's cache. */
        memset(tokens, 0, sizeof tokens);
        estimate_set_prompt(a, MIN(e->prompt, e->gauged), UINT64_MAX, tokens);
    } else if (a->delivery.text_bytes >= chat_answer_prose_bytes(a->relay.parser)) {
        told = tokens[BUCKET_OUTPUT];
    }
    memset(&tokens[BUCKET_OUTPUT], 0, (BUCKET_N_ - BUCKET_OUTPUT) * sizeof *tokens);
    tokens[BUCKET_OUTPUT] = told;
    estimate_set_output(a, told, estimate_text(a->delivery.text_bytes), tokens);
    ret->cost_told = false;
    ret->tools = (struct usage_tools){0};
    ret->units = (struct usage_units){0};
    ret->citation_tokens = 0;
    usage_supply(ret, tokens);
}

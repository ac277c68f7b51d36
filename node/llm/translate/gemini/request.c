/* Reads a generateContent request. Tables map each member to its reader. */
#include "base/check.h"
#include "node/llm/translate/core/billing.h"
#include "node/llm/translate/core/take.h"
#include "node/llm/translate/gemini/gemini.h"

/* --- generationConfig --- */

#define GEMINI_NUMBERS(X)                    \
    X(temperature, "temperature")            \
    X(top_p, "topP")                         \
    X(top_k, "topK")                         \
    X(frequency_penalty, "frequencyPenalty") \
    X(presence_penalty, "presencePenalty")   \
    X(seed, "seed")
#define X(id, name)                                                     \
    static int gemini_read_##id(struct conv *c, yyjson_val *v)          \
    {                                                                   \
        return settings_number(c, v, "generationConfig." name, &c->id); \
    }
GEMINI_NUMBERS(X)
#undef X

static int gemini_read_max(struct conv *c, yyjson_val *v)
{
    uint64_t n;

    if (scan_u64(json_slice(take_value(c, v)), 1ull << 40, &n) == 0) {
        /* Google also accepts the number as a string. */
        c->max_output = (int64_t)n;
    } else {
        c->max_output = conv_count(v);
    }
    return c->max_output >= 0
               ? 0
               : conv_invalid(c, "a whole number", "generationConfig.maxOutputTokens");
}

static int gemini_read_n(struct conv *c, yyjson_val *v)
{
    c->n = conv_count(take_value(c, v));
    if (c->n < 1 || c->n > CONV_CHOICES_MAX) {
        return conv_invalid(c, "a whole number from 1 to 8", "generationConfig.candidateCount");
    }
    return 0;
}

static int gemini_read_stops(struct conv *c, yyjson_val *v)
{
    return settings_stops(c, v, "generationConfig.stopSequences");
}

static int gemini_read_mime(struct conv *c, yyjson_val *v)
{
    if (slice_eq(json_slice(take_value(c, v)), SLICE("application/json"))) {
        c->output_format = CONV_OUTPUT_JSON;
    } else if (!slice_eq(json_slice(v), SLICE("text/plain"))) {
        return conv_refuse(c, "generationConfig.responseMimeType",
                           "it can return only text or JSON");
    }
    return 0;
}

static int gemini_read_own_schema(struct conv *c, yyjson_val *v)
{
    c->output_format = CONV_OUTPUT_SCHEMA;
    c->response_schema = gemini_read_schema(c, take_value(c, v));
    return yyjson_is_obj(v) ? 0 : conv_invalid(c, "a schema", "generationConfig.responseSchema");
}
static int gemini_read_json_schema(struct conv *c, yyjson_val *v)
{
    c->output_format = CONV_OUTPUT_SCHEMA;
    c->response_schema = take_value(c, v);
    return yyjson_is_obj(v) ? 0
                            : conv_invalid(c, "a schema", "generationConfig.responseJsonSchema");
}

static int gemini_read_modalities(struct conv *c, yyjson_val *v)
{
    return settings_modalities(c, v, "generationConfig.responseModalities");
}

/* Reads `thinkingBudget` (0 is off, -1 lets the model decide) or `thinkingLevel`. */
static int gemini_read_thinking(struct conv *c, yyjson_val *v)
{
    yyjson_val *budget = take_peek(c, v, "thinkingBudget"),
               *level = take_peek(c, v, "thinkingLevel");

    c->thinking = take_count(c, v, "thinkingBudget");
    if (c->thinking == 0) {
        c->thinking = -1;
        c->effort = CONV_EFFORT_NONE;
    } else if (slice_eq(conv_number(c, budget), SLICE("-1"))) {
        (void)take_value(c, budget);
        c->thinking_auto = true;
    }
    for (enum conv_effort e = CONV_EFFORT_NONE; e <= CONV_EFFORT_MAX; e++) {
        if (slice_ieq(json_slice(level), slice_str(conv_effort_name(e)))) {
            (void)take_value(c, level);
            c->effort = e;
        }
    }
    (void)take_word(c, v, "thinkingLevel", "THINKING_LEVEL_UNSPECIFIED");
    /* Reasoning is returned exactly when it was asked for. */
    (void)take_bool(c, v, "includeThoughts",
                    c->effort > CONV_EFFORT_NONE || c->thinking > 0 || c->thinking_auto);
    return 0;
}

static int gemini_read_top_logprobs(struct conv *c, yyjson_val *v)
{
    return c->logprobs ? settings_count(c, v, "generationConfig.logprobs", &c->top_logprobs) : 0;
}

static const struct take_member gemini_config[] = {
#define X(id, name) {name, gemini_read_##id},
    GEMINI_NUMBERS(X)
#undef X
        {"maxOutputTokens", gemini_read_max},
    {"candidateCount", gemini_read_n},
    {"stopSequences", gemini_read_stops},
    {"responseMimeType", gemini_read_mime},
    {"responseSchema", gemini_read_own_schema},
    {"responseJsonSchema", gemini_read_json_schema},
    {"responseModalities", gemini_read_modalities},
    {"thinkingConfig", gemini_read_thinking},
    {"logprobs", gemini_read_top_logprobs},
};

static int gemini_read_config(struct conv *c, yyjson_val *v)
{
    c->logprobs = take_flag(c, v, "responseLogprobs");
    return yyjson_is_obj(v) ? take_members(c, v, gemini_config, ARRAY_LEN(gemini_config))
                            : conv_invalid(c, "an object", "generationConfig");
}

/* --- top-level members --- */

static int gemini_read_cached(struct conv *c, yyjson_val *v)
{
    (void)take_value(c, v);
    return conv_refuse(c, "cachedContent",
                       "only Google models can read cached content; send the content inline");
}

/* Settings that block content are left unread, so that they are refused. */
static int gemini_read_safety(struct conv *c, yyjson_val *v)
{
    if (!settings_block_content(v) && yyjson_arr_size(take_value(c, v)) > 0) {
        conv_ignore(c, "safetySettings");
    }
    return 0;
}

/* The order matters: `toolConfig` refers to `tools`. */
static const struct take_member gemini_members[] = {
    {"systemInstruction", gemini_read_system}, {"contents", gemini_read_contents},
    {"generationConfig", gemini_read_config},  {"tools", gemini_read_tools},
    {"toolConfig", gemini_read_tool_config},   {"cachedContent", gemini_read_cached},
    {"safetySettings", gemini_read_safety},
};

static int gemini_read_request(struct conv *c, yyjson_val *request)
{
    /* countTokens wraps the request in this member. */
    yyjson_val *inner = take_peek(c, request, "generateContentRequest");

    (void)take_any(c, request, "model");
    (void)take_any(c, inner, "model");
    request = inner != NULL && c->origin == NULL ? inner : request;
    billing_read_tier(c, request, "serviceTier");
    c->guardrail_config = take_object(c, request, "guardrailConfig");
    return take_members(c, request, gemini_members, ARRAY_LEN(gemini_members));
}

int gemini_read(struct conv *c, yyjson_val *request)
{
    c->turns_name = "contents";
    c->parts_name = "parts";
    c->include_usage = true;
    c->snake_case = true;
    return take_request(c, request, gemini_read_request);
}

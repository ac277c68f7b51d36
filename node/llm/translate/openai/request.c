/* Reads a Chat Completions request. A table maps each top-level member to its reader. */
#include "base/check.h"
#include "node/llm/translate/core/billing.h"
#include "node/llm/translate/core/take.h"
#include "node/llm/translate/openai/openai.h"

static int openai_read_max(struct conv *c, yyjson_val *v)
{
    int64_t max;
    int rv = settings_count(c, v, "max_completion_tokens", &max);

    c->max_output = c->max_output < 0 || max < c->max_output ? max : c->max_output;
    return rv;
}

#define OPENAI_NUMBERS(X) \
    X(temperature)        \
    X(top_p)              \
    X(top_k)              \
    X(frequency_penalty)  \
    X(presence_penalty)   \
    X(seed)
#define X(name)                                                  \
    static int openai_read_##name(struct conv *c, yyjson_val *v) \
    {                                                            \
        return settings_number(c, v, #name, &c->name);           \
    }
OPENAI_NUMBERS(X)
#undef X

static int openai_read_stop(struct conv *c, yyjson_val *v)
{
    if (!yyjson_is_str(v)) {
        return settings_stops(c, v, "stop");
    }
    c->stops = arena_alloc(c->arena, sizeof *c->stops);
    c->stops[c->n_stops++] = json_slice(take_value(c, v));
    return 0;
}

static int openai_read_n(struct conv *c, yyjson_val *v)
{
    c->n = conv_count(take_value(c, v));
    if (c->n < 1) {
        return conv_invalid(c, "a whole number of at least 1", "n");
    }
    if (c->n > CONV_CHOICES_MAX) {
        c->n = 1;
        return conv_refuse(c, "n", "it returns at most 8 choices per request");
    }
    return 0;
}

int openai_read_effort(struct conv *c, yyjson_val *v, const char *field)
{
    c->effort = conv_effort_of(json_slice(take_value(c, v)));
    return c->effort != CONV_EFFORT_UNSET
               ? 0
               : conv_invalid(c, "none, minimal, low, medium, high, xhigh or max", "%s", field);
}
static int openai_read_reasoning_effort(struct conv *c, yyjson_val *v)
{
    if (yyjson_equals_str(v, "default")) { /* This is how Groq turns reasoning on. */
        (void)take_value(c, v);
        c->thinking_auto = true;
        return 0;
    }
    return openai_read_effort(c, v, "reasoning_effort");
}

/* Reads OpenRouter's {"effort": "high"}, {"max_tokens": 2000} or {"enabled": false}. */
static int openai_read_reasoning_options(struct conv *c, yyjson_val *v)
{
    yyjson_val *effort = take_peek(c, v, "effort");

    if (effort == NULL && take_bool(c, v, "enabled", false)) {
        c->effort = CONV_EFFORT_NONE;
        return 0;
    }
    c->thinking = take_count(c, v, "max_tokens");
    c->thinking_auto = take_bool(c, v, "enabled", true) && c->thinking < 0 && effort == NULL;
    (void)take_bool(c, v, "exclude", false);
    return yyjson_is_str(effort) ? openai_read_effort(c, effort, "reasoning.effort") : 0;
}

int openai_read_format(struct conv *c, yyjson_val *format, yyjson_val *schema, const char *field)
{
    if (take_word(c, format, "type", "json_object")) {
        c->output_format = CONV_OUTPUT_JSON;
    } else if (take_word(c, format, "type", "json_schema")) {
        c->output_format = CONV_OUTPUT_SCHEMA;
        c->schema_name = take_str(c, schema, "name");
        c->schema_description = take_str(c, schema, "description");
        c->response_schema = take_object(c, schema, "schema");
        c->schema_strict = take_flag(c, schema, "strict");
        if (c->response_schema == NULL) {
            return conv_invalid(c, "a JSON Schema", "%s%s.schema", field,
                                schema != format ? ".json_schema" : "");
        }
    } else if (!take_word(c, format, "type", "text")) {
        return conv_invalid(c, "text, json_object or json_schema", "%s.type", field);
    }
    return 0;
}
static int openai_read_response_format(struct conv *c, yyjson_val *v)
{
    return openai_read_format(c, v, take_peek(c, v, "json_schema"), "response_format");
}

static int openai_read_modalities(struct conv *c, yyjson_val *v)
{
    return settings_modalities(c, v, "modalities");
}

void openai_read_search(struct conv *c, yyjson_val *options, const char *field)
{
    yyjson_val *location = take_peek(c, options, "user_location");
    yyjson_val *nested = take_peek(c, location, "approximate");
    yyjson_val *filters = take_peek(c, options, "filters");

    c->search.field = field;
    c->search.context_size = settings_level(c, options, "search_context_size");
    c->search.allowed = take_list(c, filters, "allowed_domains");
    c->search.blocked = take_list(c, filters, "blocked_domains");
    (void)take_word(c, location, "type", "approximate");
    settings_location(c, nested != NULL ? nested : location);
}
static int openai_read_search_options(struct conv *c, yyjson_val *v)
{
    if (!yyjson_is_obj(v)) {
        return conv_invalid(c, "an object", "web_search_options");
    }
    openai_read_search(c, v, "web_search_options");
    return 0;
}

void openai_read_common(struct conv *c, yyjson_val *request)
{
    (void)take_any(c, request, "model");
    c->stream = take_flag(c, request, "stream");
    c->no_parallel_calls = take_bool(c, request, "parallel_tool_calls", false);
    (void)take_bool(c, request, "parallel_tool_calls", true);
    c->user = take_str(c, request, "safety_identifier");
    /* A repair keeps both IDs, so it must check the longer one. */
    if (c->user.n == 0 || slice_eq(c->user, json_slice(take_peek(c, request, "user"))) ||
        (c->origin != NULL && json_slice(take_peek(c, request, "user")).n > c->user.n)) {
        c->user = take_str(c, request, "user");
    }
    /* Providers store translated requests only if asked. Translated streams are never padded. */
    (void)take_bool(c, request, "store", false);
    (void)take_bool(c, take_peek(c, request, "stream_options"), "include_obfuscation", false);
    billing_read_openai(c, request);
    settings_cache(c, request, &c->cache_breakpoint, &c->cache_long);
    settings_safety(c, request);
}

/* The order matters: `tool_choice` refers to `tools`. */
static const struct take_member openai_members[] = {
    {"messages", openai_read_messages},
    {"max_tokens", openai_read_max},
    {"max_completion_tokens", openai_read_max},
#define X(name) {#name, openai_read_##name},
    OPENAI_NUMBERS(X)
#undef X
        {"stop", openai_read_stop},
    {"n", openai_read_n},
    {"tools", openai_read_tools},
    {"functions", openai_read_functions},
    {"tool_choice", openai_read_choice},
    {"function_call", openai_read_choice},
    {"reasoning", openai_read_reasoning_options},
    {"thinking", settings_thinking},
    {"reasoning_effort", openai_read_reasoning_effort},
    {"response_format", openai_read_response_format},
    {"modalities", openai_read_modalities},
    {"image_config", settings_image_config},
    {"web_search_options", openai_read_search_options},
};

static int openai_read_request(struct conv *c, yyjson_val *request)
{
    int rv;

    openai_read_common(c, request);
    c->include_usage = take_flag(c, take_peek(c, request, "stream_options"), "include_usage");
    c->billing.store = take_flag(c, request, "store");
    c->billing.metadata = take_object(c, request, "metadata");
    c->logprobs = take_flag(c, request, "logprobs");
    c->top_logprobs = c->logprobs ? take_count(c, request, "top_logprobs") : -1;
    c->verbosity = settings_level(c, request, "verbosity");
    rv = take_members(c, request, openai_members, ARRAY_LEN(openai_members));
    settings_apply_late_effort(c);
    return rv;
}

int openai_read(struct conv *c, yyjson_val *request)
{
    return take_request(c, request, openai_read_request);
}

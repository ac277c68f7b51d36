/* Reads a Messages request. A table maps each top-level member to its reader. */
#include "base/check.h"
#include "node/llm/translate/anthropic/anthropic.h"
#include "node/llm/translate/core/billing.h"
#include "node/llm/translate/core/take.h"

static int anthropic_read_max(struct conv *c, yyjson_val *v)
{
    return settings_count(c, v, "max_tokens", &c->max_output);
}
static int anthropic_read_temperature(struct conv *c, yyjson_val *v)
{
    return settings_number(c, v, "temperature", &c->temperature);
}
static int anthropic_read_top_p(struct conv *c, yyjson_val *v)
{
    return settings_number(c, v, "top_p", &c->top_p);
}
static int anthropic_read_top_k(struct conv *c, yyjson_val *v)
{
    return settings_number(c, v, "top_k", &c->top_k);
}
static int anthropic_read_stops(struct conv *c, yyjson_val *v)
{
    return settings_stops(c, v, "stop_sequences");
}

static int anthropic_read_format(struct conv *c, yyjson_val *format, const char *field)
{
    c->output_format = CONV_OUTPUT_SCHEMA;
    c->response_schema = take_object(c, format, "schema");
    c->schema_strict = true;
    (void)take_word(c, format, "type", "json_schema");
    return c->response_schema != NULL ? 0 : conv_invalid(c, "a JSON Schema", "%s.schema", field);
}

static int anthropic_read_config(struct conv *c, yyjson_val *v)
{
    yyjson_val *format = take_peek(c, v, "format");
    struct slice effort = c->effort != CONV_EFFORT_NONE ? take_str(c, v, "effort") : SLICE("");

    if (effort.n > 0) {
        c->effort = conv_effort_of(effort);
        if (c->effort == CONV_EFFORT_UNSET) {
            return conv_invalid(c, "low, medium, high, xhigh or max", "output_config.effort");
        }
    }
    return yyjson_is_obj(format) ? anthropic_read_format(c, format, "output_config.format") : 0;
}

/* This is the beta's name for `output_config.format`. */
static int anthropic_read_output_format(struct conv *c, yyjson_val *v)
{
    return c->response_schema == NULL ? anthropic_read_format(c, v, "output_format") : 0;
}

static void anthropic_read_search(struct conv *c, yyjson_val *tool, const char *field)
{
    c->search.field = arena_strdup(c->arena, slice_str(field));
    if (take_count(c, tool, "max_uses") >= 0) {
        c->search.max_uses = conv_number(c, take_peek(c, tool, "max_uses"));
    }
    c->search.allowed = take_list(c, tool, "allowed_domains");
    c->search.blocked = take_list(c, tool, "blocked_domains");
    settings_location(c, take_peek(c, tool, "user_location"));
}

static void anthropic_read_tool_options(struct conv *c, struct conv_tool *t, yyjson_val *tool)
{
    t->strict = take_flag(c, tool, "strict");
    settings_cache(c, tool, &t->cache_breakpoint, &t->cache_long);
    t->deferred = take_flag(c, tool, "defer_loading");
}

/* Tools with a dated type are built into Anthropic's API. Web search and most tools that the
 * client runs have equivalents elsewhere. */
static int anthropic_read_builtin(struct conv *c, yyjson_val *tool, struct slice type,
                                  struct slice name, size_t at)
{
    struct conv_tool *t = name.n > 0 ? anthropic_add_client_tool(c, type, name) : NULL;
    char field[48];

    (void)snprintf(field, sizeof field, "tools[%zu].type", at);
    if (t != NULL) {
        anthropic_read_tool_options(c, t, tool);
        conv_ignore(c, field);
        return 0;
    }
    if (slice_starts(type, SLICE("web_search_"))) {
        anthropic_read_search(c, tool, field);
        return 0;
    }
    (void)take_value(c, tool);
    if (slice_starts(type, SLICE("tool_search_tool_"))) {
        c->provider_searches_tools = true;
        conv_ignore(c, field);
        return 0;
    }
    return conv_refuse(c, field, "only Anthropic models support this tool");
}

static int anthropic_read_definition(struct conv *c, yyjson_val *tool, size_t at)
{
    struct slice type = take_str(c, tool, "type");
    struct slice name = take_str(c, tool, "name");
    struct conv_tool *t;

    if (type.n > 0 && !slice_eq(type, SLICE("custom"))) {
        return c->origin != NULL ? 0 : anthropic_read_builtin(c, tool, type, name, at);
    }
    if (name.n == 0) {
        return conv_invalid(c, "the tool's name", "tools[%zu].name", at);
    }
    t = conv_add_tool(c, name);
    t->description = take_str(c, tool, "description");
    t->schema = take_object(c, tool, "input_schema");
    anthropic_read_tool_options(c, t, tool);
    return yyjson_is_obj(t->schema)
               ? 0
               : conv_invalid(c, "a JSON Schema", "tools[%zu].input_schema", at);
}

int anthropic_read_tool(struct conv *c, yyjson_val *tool, size_t at)
{
    struct conv_tool **end = c->last_tool;

    return origin_tool(c, end, tool, anthropic_read_definition(c, tool, at));
}

static int anthropic_read_tools(struct conv *c, yyjson_val *tools)
{
    yyjson_val *tool;
    size_t i, n;
    int rv = 0;

    if (!yyjson_is_arr(tools)) {
        return conv_invalid(c, "a list", "tools");
    }
    yyjson_arr_foreach(tools, i, n, tool)
    {
        rv = rv != 0 ? rv : anthropic_read_tool(c, tool, i);
    }
    return rv;
}

static int anthropic_read_choice(struct conv *c, yyjson_val *v)
{
    static const struct {
        const char *type;
        enum conv_choice choice;
    } rows[] = {{"auto", CONV_CHOICE_AUTO},
                {"any", CONV_CHOICE_ANY},
                {"tool", CONV_CHOICE_ONE},
                {"none", CONV_CHOICE_NONE}};
    struct slice type = take_str(c, v, "type");

    c->no_parallel_calls = take_flag(c, v, "disable_parallel_tool_use");
    c->choice_name = slice_eq(type, SLICE("tool")) ? take_str(c, v, "name") : SLICE("");
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if (slice_eq(type, slice_str(rows[i].type))) {
            c->choice = rows[i].choice;
            c->choice_set = true;
        }
    }
    return c->choice_set && (c->choice != CONV_CHOICE_ONE || c->choice_name.n > 0)
               ? 0
               : conv_invalid(c, "auto, any, none or a named tool", "tool_choice");
}

/* Claude Code runs its own checks when an error names this field. */
static int anthropic_read_safeguards(struct conv *c, yyjson_val *v)
{
    return yyjson_is_arr(v) && yyjson_arr_size(v) == 0
               ? 0
               : conv_refuse_always(c, "safeguards", "only Anthropic runs these checks");
}

static const struct take_member anthropic_members[] = {
    {"safeguards", anthropic_read_safeguards},
    {"tools", anthropic_read_tools}, /* Messages can add to them. */
    {"system", anthropic_read_system},
    {"messages", anthropic_read_messages},
    {"max_tokens", anthropic_read_max},
    {"temperature", anthropic_read_temperature},
    {"top_p", anthropic_read_top_p},
    {"top_k", anthropic_read_top_k},
    {"stop_sequences", anthropic_read_stops},
    {"thinking", settings_thinking},
    {"output_config", anthropic_read_config},
    {"output_format", anthropic_read_output_format},
    {"tool_choice", anthropic_read_choice},
};

static void anthropic_read_billing(struct conv *c, yyjson_val *request)
{
    if (yyjson_equals_str(take_peek(c, request, "speed"), "fast")) {
        (void)take_word(c, request, "service_tier", "auto");
        billing_read_tier(c, request, "speed");
    } else {
        billing_read_tier(c, request, "service_tier");
    }
    if (!take_word(c, request, "inference_geo", "global") && c->is_regional &&
        take_str(c, request, "inference_geo").n > 0) {
        conv_ignore(c, "inference_geo");
    }
}

static int anthropic_read_request(struct conv *c, yyjson_val *request)
{
    int rv;

    (void)take_any(c, request, "model");
    anthropic_read_billing(c, request);
    c->include_usage = true;
    c->stream = take_flag(c, request, "stream");
    c->user = take_str(c, take_peek(c, request, "metadata"), "user_id");
    settings_cache(c, request, &c->cache_breakpoint, &c->cache_long);
    settings_safety(c, request);
    rv = take_members(c, request, anthropic_members, ARRAY_LEN(anthropic_members));
    if (c->effort != CONV_EFFORT_NONE) { /* No effort turns thinking back on. */
        settings_apply_late_effort(c);
    }
    conv_load_tools(c);
    return rv;
}

int anthropic_read(struct conv *c, yyjson_val *request)
{
    return take_request(c, request, anthropic_read_request);
}

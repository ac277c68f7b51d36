/* Reads a Messages request. A table maps each top-level member to its reader. */
#include "node/llm/translate/anthropic/anthropic.h"

#define STOPS_MAX 64

static int anthropic_read_stream(struct conv *c, yyjson_val *v)
{
    c->stream = yyjson_is_true(v);
    return 0;
}
static int anthropic_read_max(struct conv *c, yyjson_val *v)
{
    c->max_output = conv_count(v);
    return c->max_output >= 0 ? 0 : conv_invalid(c, "a whole number", "max_tokens");
}
static int anthropic_read_temperature(struct conv *c, yyjson_val *v)
{
    c->temperature = conv_number(c, v);
    return c->temperature.n > 0 ? 0 : conv_invalid(c, "a number", "temperature");
}
static int anthropic_read_top_p(struct conv *c, yyjson_val *v)
{
    c->top_p = conv_number(c, v);
    return c->top_p.n > 0 ? 0 : conv_invalid(c, "a number", "top_p");
}

static int anthropic_read_stops(struct conv *c, yyjson_val *v)
{
    yyjson_val *one;
    size_t i, n;

    if (!yyjson_is_arr(v) || yyjson_arr_size(v) > STOPS_MAX) {
        return conv_invalid(c, "a list of at most 64 strings", "stop_sequences");
    }
    c->stops = arena_alloc(c->arena, STOPS_MAX * sizeof *c->stops);
    yyjson_arr_foreach(v, i, n, one)
    {
        if (!yyjson_is_str(one)) {
            return conv_invalid(c, "a string", "stop_sequences[%zu]", i);
        }
        c->stops[c->n_stops++] = json_slice(one);
    }
    return 0;
}

static int anthropic_read_metadata(struct conv *c, yyjson_val *v)
{
    c->user = json_slice(yyjson_obj_get(v, "user_id"));
    return 0;
}

static int anthropic_read_thinking(struct conv *c, yyjson_val *v)
{
    struct slice type = json_slice(yyjson_obj_get(v, "type"));

    c->thinking = conv_count(yyjson_obj_get(v, "budget_tokens"));
    if (slice_eq(type, SLICE("disabled"))) {
        c->effort = CONV_EFFORT_NONE;
    }
    return 0;
}

static int anthropic_read_config(struct conv *c, yyjson_val *v)
{
    struct slice effort = json_slice(yyjson_obj_get(v, "effort"));
    yyjson_val *format = yyjson_obj_get(v, "format");

    if (effort.n > 0 && c->effort != CONV_EFFORT_NONE) {
        c->effort = conv_effort_of(effort);
        if (c->effort == CONV_EFFORT_UNSET) {
            return conv_invalid(c, "low, medium, high, xhigh or max", "output_config.effort");
        }
    }
    if (yyjson_is_obj(format)) {
        c->output_format = CONV_OUTPUT_SCHEMA;
        c->response_schema = yyjson_obj_get(format, "schema");
        c->schema_strict = true;
        if (!yyjson_is_obj(c->response_schema)) {
            return conv_invalid(c, "a JSON Schema", "output_config.format.schema");
        }
    }
    return 0;
}

/* Tools with a dated type are built into Anthropic's API. Only web search has an equivalent
 * elsewhere. */
static int anthropic_read_tool(struct conv *c, yyjson_val *tool, size_t at)
{
    struct slice type = json_slice(yyjson_obj_get(tool, "type"));
    struct slice name = json_slice(yyjson_obj_get(tool, "name"));
    struct conv_tool *t;
    char field[48];

    if (type.n > 0 && !slice_eq(type, SLICE("custom"))) {
        (void)snprintf(field, sizeof field, "tools[%zu].type", at);
        if (slice_starts(type, SLICE("web_search_"))) {
            c->search.field = arena_strdup(c->arena, slice_str(field));
            c->search.max_uses = conv_number(c, yyjson_obj_get(tool, "max_uses"));
            c->search.allowed = yyjson_obj_get(tool, "allowed_domains");
            c->search.blocked = yyjson_obj_get(tool, "blocked_domains");
            c->search.user_location = yyjson_obj_get(tool, "user_location");
            return 0;
        }
        return conv_refuse(c, field, "only Anthropic models support this tool");
    }
    if (name.n == 0) {
        return conv_invalid(c, "the tool's name", "tools[%zu].name", at);
    }
    t = conv_add_tool(c, name);
    t->description = json_slice(yyjson_obj_get(tool, "description"));
    t->schema = yyjson_obj_get(tool, "input_schema");
    t->strict = yyjson_is_true(yyjson_obj_get(tool, "strict"));
    t->cache_breakpoint = yyjson_is_obj(yyjson_obj_get(tool, "cache_control"));
    return yyjson_is_obj(t->schema)
               ? 0
               : conv_invalid(c, "a JSON Schema", "tools[%zu].input_schema", at);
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
    struct slice type = json_slice(yyjson_obj_get(v, "type"));

    c->no_parallel_calls = yyjson_is_true(yyjson_obj_get(v, "disable_parallel_tool_use"));
    c->choice_name = json_slice(yyjson_obj_get(v, "name"));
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

static int anthropic_skip(struct conv *c, yyjson_val *v)
{
    (void)c;
    (void)v;
    return 0;
}

static const struct anthropic_member {
    const char *name;
    int (*read)(struct conv *c, yyjson_val *v);
} anthropic_members[] = {
    {"model", anthropic_skip},
    {"system", anthropic_read_system},
    {"messages", anthropic_read_messages},
    {"stream", anthropic_read_stream},
    {"max_tokens", anthropic_read_max},
    {"temperature", anthropic_read_temperature},
    {"top_p", anthropic_read_top_p},
    {"stop_sequences", anthropic_read_stops},
    {"metadata", anthropic_read_metadata},
    {"thinking", anthropic_read_thinking},
    {"output_config", anthropic_read_config},
    {"tools", anthropic_read_tools},
    {"tool_choice", anthropic_read_choice},
    {"cache_control", anthropic_skip}, /* Prompt caching is left to the provider. */
};

static bool anthropic_is_member(struct slice name)
{
    for (size_t i = 0; i < sizeof anthropic_members / sizeof anthropic_members[0]; i++) {
        if (slice_eq(name, slice_str(anthropic_members[i].name))) {
            return true;
        }
    }
    return false;
}

int anthropic_read(struct conv *c, yyjson_val *request)
{
    yyjson_val *key, *v;
    size_t i, n;
    int rv = 0;

    c->include_usage = true;
    for (i = 0; i < sizeof anthropic_members / sizeof anthropic_members[0] && rv == 0; i++) {
        v = yyjson_obj_get(request, anthropic_members[i].name);
        rv = v != NULL && !yyjson_is_null(v) ? anthropic_members[i].read(c, v) : 0;
    }
    yyjson_obj_foreach(request, i, n, key, v)
    {
        if (!anthropic_is_member(json_slice(key)) && !yyjson_is_null(v)) {
            conv_ignore(c, arena_strdup(c->arena, json_slice(key)));
        }
    }
    return rv;
}

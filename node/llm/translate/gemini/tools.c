/* Reads `tools` and `toolConfig` from a Gemini request. */
#include "node/llm/translate/core/take.h"
#include "node/llm/translate/gemini/gemini.h"

static int tools_function(struct conv *c, yyjson_val *f, size_t tool, size_t at)
{
    struct slice name = take_str(c, f, "name");
    yyjson_val *own;
    struct conv_tool *t;

    if (name.n == 0) {
        return conv_invalid(c, "the function's name", "tools[%zu].functionDeclarations[%zu].name",
                            tool, at);
    }
    t = conv_add_tool(c, name);
    t->description = take_str(c, f, "description");
    t->schema = take_object(c, f, "parametersJsonSchema");
    /* A repair leaves a schema in Google's own form as it is. */
    if (t->schema == NULL && c->origin == NULL && (own = take_object(c, f, "parameters")) != NULL) {
        t->schema = gemini_read_schema(c, own);
    }
    return 0;
}

static int tools_read_one(struct conv *c, yyjson_val *tool, size_t at)
{
    yyjson_val *functions = take_peek(c, tool, "functionDeclarations");
    yyjson_val *search = take_peek(c, tool, "googleSearch"), *key, *v;
    char name[32];
    size_t i, n;
    int rv = 0;

    (void)snprintf(name, sizeof name, "tools[%zu]", at);
    if (search != NULL) {
        c->search.field = arena_strdup(c->arena, slice_str(name));
        c->search.blocked = take_list(c, search, "excludeDomains");
    }
    yyjson_obj_foreach(tool, i, n, key, v)
    {
        if (rv == 0 && c->origin == NULL && v != functions && v != search &&
            !yyjson_is_null(take_value(c, v))) {
            rv = conv_refuse(c, name, "only Google runs tools of this kind");
        }
    }
    CONV_FOREACH (functions, i, n, v) {
        struct conv_tool **end = c->last_tool;
        rv = rv != 0 ? rv : origin_tool(c, end, v, tools_function(c, v, at, i));
    }
    return rv;
}

int gemini_read_tools(struct conv *c, yyjson_val *tools)
{
    yyjson_val *tool;
    size_t i, n;
    int rv = 0;

    if (!yyjson_is_ctn(tools)) {
        return conv_invalid(c, "a list", "tools");
    }
    CONV_FOREACH (tools, i, n, tool) {
        rv = rv != 0 ? rv : tools_read_one(c, tool, i);
    }
    return rv;
}

static void tools_allow(struct conv *c, yyjson_val *list)
{
    struct slice *names = arena_alloc(c->arena, conv_list_size(list) * sizeof *names);
    yyjson_val *one;
    size_t i, n;

    CONV_FOREACH (list, i, n, one) {
        names[i] = json_slice(yyjson_is_str(one) ? take_value(c, one) : NULL);
    }
    settings_allow_tools(c, names, conv_list_size(list));
}

int gemini_read_tool_config(struct conv *c, yyjson_val *config)
{
    yyjson_val *calling = take_peek(c, config, "functionCallingConfig");
    yyjson_val *names = take_peek(c, calling, "allowedFunctionNames");
    struct slice mode = take_str(c, calling, "mode");

    c->choice_set = mode.n > 0;
    if (slice_ieq(mode, SLICE("NONE"))) {
        c->choice = CONV_CHOICE_NONE;
    } else if (slice_ieq(mode, SLICE("ANY"))) {
        c->choice = CONV_CHOICE_ANY;
    } else if (slice_ieq(mode, SLICE("VALIDATED"))) {
        /* Other providers validate only schemas that were written for their strict mode. */
        if (c->origin == NULL) {
            conv_ignore(c, "toolConfig.functionCallingConfig.mode");
        }
    } else if (mode.n > 0 && !slice_ieq(mode, SLICE("AUTO")) &&
               !slice_ieq(mode, SLICE("MODE_UNSPECIFIED"))) {
        return conv_invalid(c, "AUTO, ANY, NONE or VALIDATED",
                            "toolConfig.functionCallingConfig.mode");
    }
    if (conv_list_size(names) == 1 && c->choice == CONV_CHOICE_ANY) {
        c->choice = CONV_CHOICE_ONE;
        c->choice_name = json_slice(take_value(c, conv_list_first(names)));
    } else if (conv_list_size(names) > 0) {
        tools_allow(c, names);
    }
    return 0;
}

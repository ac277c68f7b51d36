/* Reads `tools` and `toolConfig` from a Gemini request. */
#include "node/llm/translate/gemini/gemini.h"

static int tools_function(struct conv *c, yyjson_val *f, size_t tool, size_t at)
{
    struct slice name = json_slice(yyjson_obj_get(f, "name"));
    yyjson_val *own = yyjson_obj_get(f, "parameters"),
               *plain = gemini_get(f, "parametersJsonSchema");
    struct conv_tool *t;

    if (name.n == 0) {
        return conv_invalid(c, "the function's name", "tools[%zu].functionDeclarations[%zu].name",
                            tool, at);
    }
    t = conv_add_tool(c, name);
    t->description = json_slice(yyjson_obj_get(f, "description"));
    t->schema = yyjson_is_obj(plain) ? plain
                : yyjson_is_obj(own) ? gemini_read_schema(c, own)
                                     : NULL;
    return 0;
}

int gemini_read_tools(struct conv *c, yyjson_val *tools)
{
    yyjson_val *tool, *f;
    size_t i, n, k, m;
    int rv = 0;

    if (!yyjson_is_arr(tools)) {
        return conv_invalid(c, "a list", "tools");
    }
    yyjson_arr_foreach(tools, i, n, tool)
    {
        yyjson_val *functions = gemini_get(tool, "functionDeclarations");
        yyjson_val *search = gemini_get(tool, "googleSearch");
        char name[32];
        (void)snprintf(name, sizeof name, "tools[%zu]", i);
        if (search != NULL) {
            c->search.field = arena_strdup(c->arena, slice_str(name));
            c->search.blocked = gemini_get(search, "excludeDomains");
        }
        if (rv == 0 &&
            yyjson_obj_size(tool) > (functions != NULL ? 1u : 0u) + (search != NULL ? 1u : 0u)) {
            rv = conv_refuse(c, name, "only Google runs tools of this kind");
        }
        yyjson_arr_foreach(functions, k, m, f)
        {
            rv = rv != 0 ? rv : tools_function(c, f, i, k);
        }
    }
    return rv;
}

static bool tools_allows(yyjson_val *names, struct slice name)
{
    yyjson_val *one;
    size_t i, n;

    yyjson_arr_foreach(names, i, n, one)
    {
        if (slice_eq(json_slice(one), name)) {
            return true;
        }
    }
    return false;
}

/* Removes the tools that are not in @names, so the provider never sees them. */
static void tools_allow(struct conv *c, yyjson_val *names)
{
    struct conv_tool **at = &c->tools;

    while (*at != NULL) {
        if (tools_allows(names, (*at)->name)) {
            at = &(*at)->next;
        } else {
            *at = (*at)->next;
        }
    }
    c->last_tool = at;
}

int gemini_read_tool_config(struct conv *c, yyjson_val *config)
{
    yyjson_val *calling = gemini_get(config, "functionCallingConfig");
    yyjson_val *names = gemini_get(calling, "allowedFunctionNames");
    struct slice mode = json_slice(yyjson_obj_get(calling, "mode"));

    if (calling == NULL || mode.n == 0) {
        return 0;
    }
    c->choice_set = true;
    if (slice_eq(mode, SLICE("NONE"))) {
        c->choice = CONV_CHOICE_NONE;
    } else if (slice_eq(mode, SLICE("ANY"))) {
        c->choice = CONV_CHOICE_ANY;
    } else if (!slice_eq(mode, SLICE("AUTO")) && !slice_eq(mode, SLICE("VALIDATED")) &&
               !slice_eq(mode, SLICE("MODE_UNSPECIFIED"))) {
        return conv_invalid(c, "AUTO, ANY, NONE or VALIDATED",
                            "toolConfig.functionCallingConfig.mode");
    }
    if (yyjson_arr_size(names) == 1 && c->choice == CONV_CHOICE_ANY) {
        c->choice = CONV_CHOICE_ONE;
        c->choice_name = json_slice(yyjson_arr_get_first(names));
    } else if (yyjson_arr_size(names) > 0) {
        tools_allow(c, names);
    }
    return 0;
}

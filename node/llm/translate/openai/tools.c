/* Reads `tools` and `tool_choice` of Chat Completions. */
#include "node/llm/translate/core/take.h"
#include "node/llm/translate/openai/openai.h"

/* Other providers cannot enforce a custom tool's grammar. It is added to the description, and the
 * format is left to be reported. */
static void openai_read_grammar(struct conv *c, struct conv_tool *t, yyjson_val *format)
{
    yyjson_val *nested = yyjson_obj_get(format, "grammar");
    struct slice grammar =
        json_slice(yyjson_obj_get(nested != NULL ? nested : format, "definition"));

    if (grammar.n > 0) {
        const struct slice note = slice_str(
            arena_join(c->arena, SLICE("\n\nIts input follows this grammar:\n"), grammar));
        t->description =
            slice_of(arena_join(c->arena, t->description, note), t->description.n + note.n);
    } else {
        (void)take_word(c, format, "type", "text");
    }
}

bool openai_read_definition(struct conv *c, struct conv_tool *t, yyjson_val *body)
{
    t->description = take_str(c, body, "description");
    settings_cache(c, body, &t->cache_breakpoint, &t->cache_long);
    if (t->custom) {
        openai_read_grammar(c, t, take_peek(c, body, "format"));
        return true;
    }
    t->strict = take_flag(c, body, "strict");
    t->schema = take_any(c, body, "parameters");
    return t->schema == NULL || yyjson_is_obj(t->schema);
}

static int openai_read_tool(struct conv *c, yyjson_val *tool, size_t at)
{
    bool custom = take_word(c, tool, "type", "custom");
    const char *kind = custom ? "custom" : "function";
    yyjson_val *body = take_peek(c, tool, kind);
    struct slice name = take_str(c, body, "name");
    struct conv_tool *t;

    /* Mistral's SDK leaves the type out. */
    if (!take_word(c, tool, "type", kind) && (body == NULL || take_peek(c, tool, "type") != NULL)) {
        return conv_invalid(c, "function or custom", "tools[%zu].type", at);
    }
    if (name.n == 0) {
        return conv_invalid(c, "the tool's name", "tools[%zu].%s.name", at, kind);
    }
    t = conv_add_tool(c, name);
    t->custom = custom;
    settings_cache(c, tool, &t->cache_breakpoint, &t->cache_long);
    return openai_read_definition(c, t, body)
               ? 0
               : conv_invalid(c, "a JSON Schema", "tools[%zu].function.parameters", at);
}

int openai_read_tools(struct conv *c, yyjson_val *tools)
{
    yyjson_val *tool;
    size_t i, n;
    int rv = 0;

    if (!yyjson_is_arr(tools)) {
        return conv_invalid(c, "a list", "tools");
    }
    yyjson_arr_foreach(tools, i, n, tool)
    {
        struct conv_tool **end = c->last_tool;
        rv = rv != 0 ? rv : origin_tool(c, end, tool, openai_read_tool(c, tool, i));
    }
    return rv;
}

int openai_read_functions(struct conv *c, yyjson_val *functions)
{
    yyjson_val *f;
    size_t i, n;

    c->functions = yyjson_arr_size(functions) > 0;
    c->no_parallel_calls = c->no_parallel_calls || c->functions;
    yyjson_arr_foreach(functions, i, n, f)
    {
        struct slice name = take_str(c, f, "name");
        if (name.n == 0) {
            return conv_invalid(c, "the function's name", "functions[%zu].name", i);
        }
        if (!openai_read_definition(c, conv_add_tool(c, name), f)) {
            return conv_invalid(c, "a JSON Schema", "functions[%zu].parameters", i);
        }
    }
    return 0;
}

/* Accepts "none", "auto", "required" and Mistral's "any". */
static bool openai_read_word(struct conv *c, struct slice word)
{
    c->choice_set = true;
    c->choice = slice_eq(word, SLICE("none")) ? CONV_CHOICE_NONE
                : slice_eq(word, SLICE("required")) || slice_eq(word, SLICE("any"))
                    ? CONV_CHOICE_ANY
                    : CONV_CHOICE_AUTO;
    return c->choice != CONV_CHOICE_AUTO || slice_eq(word, SLICE("auto"));
}

/* Reads a reference to a tool. Chat Completions nests the name; the Responses API does not. */
static struct slice openai_read_name(struct conv *c, yyjson_val *reference)
{
    const char *kind = take_peek(c, reference, "custom") != NULL ? "custom" : "function";
    yyjson_val *body = take_peek(c, reference, kind);

    (void)take_word(c, reference, "type", "function");
    (void)take_word(c, reference, "type", "custom");
    return take_str(c, body != NULL ? body : reference, "name");
}

static bool openai_read_allowed(struct conv *c, yyjson_val *allowed)
{
    yyjson_val *tools = take_peek(c, allowed, "tools"), *tool;
    struct slice *names = arena_alloc(c->arena, (yyjson_arr_size(tools) + 1) * sizeof *names);
    bool search = false;
    size_t i, n;

    yyjson_arr_foreach(tools, i, n, tool)
    {
        names[i] = openai_read_name(c, tool);
        search = slice_starts(take_str(c, tool, "type"), SLICE("web_search")) || search;
    }
    settings_allow_tools(c, names, yyjson_arr_size(tools));
    if (!search) {
        c->search = (struct conv_search){0};
    }
    return openai_read_word(c, take_str(c, allowed, "mode"));
}

int openai_read_choice(struct conv *c, yyjson_val *choice)
{
    yyjson_val *allowed = take_peek(c, choice, "allowed_tools");
    bool ok;

    if (yyjson_is_str(choice)) {
        ok = openai_read_word(c, json_slice(take_value(c, choice)));
    } else if (take_word(c, choice, "type", "allowed_tools")) {
        /* The Responses API does not nest it. */
        ok = openai_read_allowed(c, allowed != NULL ? allowed : choice);
    } else {
        c->choice = CONV_CHOICE_ONE;
        c->choice_set = true;
        c->choice_name = openai_read_name(c, choice);
        ok = c->choice_name.n > 0;
    }
    return ok ? 0 : conv_invalid(c, "none, auto, required or a named tool", "tool_choice");
}

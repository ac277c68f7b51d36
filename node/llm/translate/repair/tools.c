/* Writes the tools of a repaired request. One that fitting has added starts from a blank. */
#include "base/body/body.h"
#include "node/llm/translate/repair/repair_i.h"

static const struct tools_paths {
    const char *name, *description, *schema, *strict, *blank;
} tools_paths[DIALECT_N_] = {
    [DIALECT_OPENAI] = {"function.name", "function.description", "function.parameters",
                        "function.strict", "{\"type\":\"function\"}"},
    [DIALECT_RESPONSES] = {"name", "description", "parameters", "strict",
                           "{\"type\":\"function\",\"strict\":false}"},
    [DIALECT_ANTHROPIC] = {"name", "description", "input_schema", "strict", "{}"},
    [DIALECT_GEMINI] = {"name", "description", "parametersJsonSchema", "strict", "{}"},
};

static struct slice tools_write(struct repair *r, const struct conv_tool *t)
{
    const struct tools_paths *paths = &tools_paths[r->dialect];
    struct slice json = slice_str(paths->blank);
    struct conv_tool read = {0};

    /* A custom tool with a schema has become a function. */
    if (t->origin != NULL && !(t->custom && t->schema != NULL)) {
        json = origin_text(r->c, t->origin->value);
        read = t->origin->read;
    }
    json = repair_string(r, json, paths->name, read.group.n > 0 ? read.local_name : read.name,
                         t->name);
    json = repair_string(r, json, paths->description, read.description, t->description);
    if (t->schema != NULL && repair_changes_schema(r, read.schema, t->schema)) {
        json = patch_set(r->arena, json, paths->schema, conv_json(r->c, t->schema));
    }
    if (t->strict != read.strict) {
        /* In the Responses API, a tool is strict by default. */
        const char *off = r->dialect == DIALECT_RESPONSES ? "false" : "";
        json = patch_set(r->arena, json, paths->strict, slice_str(t->strict ? "true" : off));
    }
    if (read.deferred && (!t->deferred || origin_repairs(r->c, FIT_TOOL_TYPES))) {
        json = patch_set(r->arena, json, "defer_loading", SLICE(""));
    }
    if (t->cache_breakpoint != read.cache_breakpoint || t->cache_long != read.cache_long) {
        json = repair_mark(r, json, t->cache_breakpoint, t->cache_long);
    }
    return json;
}

/* Gemini has the functions within the entries of @old. They all go into one new entry. */
static struct slice tools_for_gemini(struct repair *r, const struct patch_list *functions,
                                     yyjson_val *old)
{
    struct patch_list entries = {0};
    yyjson_val *entry;
    size_t i, n;

    CONV_FOREACH (old, i, n, entry) {
        const struct slice rest =
            patch_set(r->arena, origin_text(r->c, entry), "functionDeclarations", SLICE(""));
        if (body_count(body_of_text(rest)) > 0) {
            patch_add(r->arena, &entries, rest);
        }
    }
    patch_add(
        r->arena, &entries,
        patch_set(r->arena, SLICE("{}"), "functionDeclarations", patch_join(r->arena, functions)));
    return patch_join(r->arena, &entries);
}

void repair_tools(struct repair *r)
{
    yyjson_val *old = yyjson_obj_get(r->request, "tools");
    struct patch_list list = {0};
    bool is_changed = r->drops_tools;

    for (const struct conv_tool *t = r->c->tools; t != NULL; t = t->next) {
        struct slice json;
        if (t->removed && r->drops_tools) {
            conv_ignore(r->c, "tool_choice.allowed_tools");
            continue;
        }
        json = tools_write(r, t);
        is_changed =
            is_changed || t->origin == NULL || json.p != origin_text(r->c, t->origin->value).p;
        patch_add(r->arena, &list, json);
    }
    if (r->dialect == DIALECT_GEMINI) {
        if (is_changed) {
            r->json = patch_set(r->arena, r->json, "tools", tools_for_gemini(r, &list, old));
        }
    } else if (list.n > 0) {
        r->json = patch_set(r->arena, r->json, "tools", repair_list(r, &list, old));
    } else if (yyjson_arr_size(old) > 0) { /* Providers reject a choice without tools. */
        r->json = patch_set(r->arena, r->json, "tools", SLICE(""));
        r->json = patch_set(r->arena, r->json, "tool_choice", SLICE(""));
    }
}

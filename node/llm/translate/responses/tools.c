/* Reads `tools` and `tool_choice`. They are flat here, unlike in Chat Completions. */
#include "node/llm/translate/core/take.h"
#include "node/llm/translate/openai/openai.h"
#include "node/llm/translate/responses/responses.h"

/* Each tool gets a copy of its namespace's name, so a long name limits the number of tools. */
#define GROUP_SHORT_BYTES      128
#define GROUP_COPIED_BYTES_MAX (16u << 10)

struct slice responses_tool_name(struct conv *c, struct slice group, struct slice name)
{
    return group.n == 0
               ? name
               : slice_str(arena_printf(c->arena, "%.*s__%.*s", SLICE_FMT(group), SLICE_FMT(name)));
}

/* @field names the entry of the list in errors, such as "tools[2]". */
static int responses_read_definition(struct conv *c, yyjson_val *tool, struct slice group,
                                     const char *field)
{
    struct slice name = take_str(c, tool, "name");
    struct conv_tool *t;

    if (name.n == 0) {
        return conv_invalid(c, "the tool's name", "%s.name", field);
    }
    t = conv_add_tool(c, responses_tool_name(c, group, name));
    t->group = group;
    t->local_name = name;
    t->custom = take_word(c, tool, "type", "custom");
    (void)take_word(c, tool, "type", "function");
    t->deferred = take_flag(c, tool, "defer_loading");
    return openai_read_definition(c, t, tool)
               ? 0
               : conv_invalid(c, "a JSON Schema", "%s.parameters", field);
}

static int responses_read_function(struct conv *c, yyjson_val *tool, struct slice group,
                                   const char *field)
{
    struct conv_tool **end = c->last_tool;

    return origin_tool(c, end, tool, responses_read_definition(c, tool, group, field));
}

/* The description of a namespace goes to one of its tools: the first that is not deferred. */
static void responses_describe_group(struct conv *c, struct conv_tool *first, yyjson_val *entry)
{
    struct slice text = take_str(c, entry, "description");
    struct conv_tool *t = first;

    while (t != NULL && t->deferred) {
        t = t->next;
    }
    t = t != NULL ? t : first;
    if (t != NULL && text.n > 0) {
        t->description = slice_trim(slice_str(
            arena_printf(c->arena, "%.*s\n\nAbout the %.*s tools: %.*s", SLICE_FMT(t->description),
                         SLICE_FMT(t->group), SLICE_FMT(text))));
    }
}

/* Codex puts the tools of each MCP server in a namespace. */
static int responses_read_group(struct conv *c, yyjson_val *entry, const char *field)
{
    struct slice group = take_str(c, entry, "name");
    struct conv_tool **first = c->last_tool;
    yyjson_val *tools = take_peek(c, entry, "tools"), *tool;
    size_t i, n;
    int rv = 0;

    if (group.n > GROUP_SHORT_BYTES && group.n * yyjson_arr_size(tools) > GROUP_COPIED_BYTES_MAX) {
        return conv_invalid(c, "at most 128 bytes long, for so many tools", "%s.name", field);
    }
    yyjson_arr_foreach(tools, i, n, tool)
    {
        rv = rv != 0 ? rv : responses_read_function(c, tool, group, field);
    }
    responses_describe_group(c, *first, entry);
    return rv;
}

/* A search that the client runs is a function. In place of OpenAI's own, all tools are shown. */
static int responses_read_tool_search(struct conv *c, yyjson_val *tool, const char *field)
{
    if (!take_word(c, tool, "execution", "client")) {
        (void)take_value(c, tool);
        conv_ignore(c, field);
        return 0;
    }
    c->client_searches_tools = true;
    return openai_read_definition(c, conv_add_tool(c, SLICE(TOOL_SEARCH)), tool) ||
                   c->origin != NULL
               ? 0
               : conv_invalid(c, "a JSON Schema", "%s.parameters", field);
}

/* Whether a repair leaves @tool, which is no function, as it is. */
static bool responses_carries_tool(struct conv *c, yyjson_val *tool, struct slice type)
{
    return c->origin != NULL &&
           !(origin_repairs(c, FIT_TOOL_TYPES) &&
             (slice_eq(type, SLICE("namespace")) || slice_eq(type, SLICE("tool_search")) ||
              take_bool(c, tool, "external_web_access", false)));
}

/* A translated response can have only the output of functions and searches. */
static void responses_carry_tool(struct conv *c, yyjson_val *tool, struct slice type,
                                 const char *field)
{
    const bool is_search =
        slice_starts(type, SLICE("web_search")) || slice_eq(type, SLICE("x_search"));

    if (!is_search && origin_repairs(c, FIT_TOOL_TYPES) && c->origin->to->lenient) {
        conv_ignore(c, field);
        return;
    }
    c->origin->has_own_calls |= !is_search;
    origin_carry_tool(c, tool);
}

static void responses_change(struct conv *c, yyjson_val *tool, bool removed);

/* A tool that @may_expire is refused by conv_load_tools(), unless a later update withdraws it. */
static int responses_read_tool(struct conv *c, yyjson_val *tool, const char *field, bool may_expire)
{
    struct slice type = take_str(c, tool, "type");

    if (slice_eq(type, SLICE("function")) || slice_eq(type, SLICE("custom"))) {
        return responses_read_function(c, tool, SLICE(""), field);
    }
    if (responses_carries_tool(c, tool, type)) {
        responses_carry_tool(c, tool, type, field);
        return 0;
    }
    if (slice_eq(type, SLICE("namespace"))) {
        return responses_read_group(c, tool, field);
    }
    if (slice_eq(type, SLICE("tool_search"))) {
        return responses_read_tool_search(c, tool, field);
    }
    if (responses_add_client_tool(c, tool, type)) {
        return 0;
    }
    if (take_bool(c, tool, "external_web_access", false)) {
        (void)take_value(c, tool);
        conv_ignore(c, field); /* This search may use only OpenAI's cached index. */
        return 0;
    }
    if (slice_starts(type, SLICE("web_search"))) {
        (void)take_bool(c, tool, "external_web_access", true);
        openai_read_search(c, tool, arena_strdup(c->arena, slice_str(field)));
        return 0;
    }
    if (may_expire && type.n > 0) {
        responses_change(c, tool, false);
        c->tool_changes->description = arena_slice(c->arena, slice_str(field));
        (void)take_value(c, tool);
        return 0;
    }
    (void)take_value(c, tool);
    return type.n > 0 ? conv_refuse(c, field, "only OpenAI runs tools of this type")
                      : conv_invalid(c, "function, custom or namespace", "%s.type", field);
}

static int responses_read_list(struct conv *c, yyjson_val *tools, const char *name)
{
    yyjson_val *tool;
    char field[80];
    size_t i, n;
    int rv = 0;

    if (!yyjson_is_arr(tools)) {
        return conv_invalid(c, "a list", "%s", name);
    }
    yyjson_arr_foreach(tools, i, n, tool)
    {
        (void)snprintf(field, sizeof field, "%s[%zu]", name, i);
        rv = rv != 0 ? rv : responses_read_tool(c, tool, field, false);
    }
    return rv;
}

int responses_read_tools(struct conv *c, yyjson_val *tools)
{
    return responses_read_list(c, tools, "tools");
}

/* --- input items that declare tools --- */

/* Undoes earlier removals of the tools from @first on. */
static void responses_offer(struct conv *c, const struct conv_tool *first)
{
    for (const struct conv_tool *t = first; t != NULL; t = t->next) {
        conv_change_tools(
            c, (struct conv_tool){.name = t->name, .group = t->group, .deferred = t->deferred});
    }
}

/* Removes or restores what the reference @tool names. A built-in tool has the name of its type. */
static void responses_change(struct conv *c, yyjson_val *tool, bool removed)
{
    const struct slice type = json_slice(yyjson_obj_get(tool, "type"));
    const struct slice name = json_slice(yyjson_obj_get(tool, "name"));
    struct conv_tool change = {.name = type, .removed = removed, .deferred = true};

    if (slice_eq(type, SLICE("function")) || slice_eq(type, SLICE("custom"))) {
        change.group = json_slice(yyjson_obj_get(tool, "namespace"));
        change.name = responses_tool_name(c, change.group, name);
    } else if (slice_eq(type, SLICE("namespace"))) {
        change.group = name;
        change.name = SLICE("");
    } else if (slice_starts(type, SLICE("web_search"))) {
        change.name = SLICE("web_search");
    } else if (slice_eq(type, SLICE("mcp"))) {
        change.name = slice_str(arena_printf(
            c->arena, "mcp %.*s %.*s", SLICE_FMT(json_slice(yyjson_obj_get(tool, "server_label"))),
            SLICE_FMT(name)));
    }
    if (change.name.n + change.group.n > 0) {
        conv_change_tools(c, change);
    }
}

static int responses_read_entries(struct conv *c, yyjson_val *entries, const char *name, size_t at)
{
    yyjson_val *entry;
    char field[80];
    size_t i, n;
    int rv = 0;

    yyjson_arr_foreach(entries, i, n, entry)
    {
        yyjson_val *tool = take_peek(c, entry, "definition");
        struct conv_tool **first = c->last_tool;
        (void)snprintf(field, sizeof field, "input[%zu].tools.%s[%zu].definition", at, name, i);
        if (tool == NULL && take_peek(c, entry, "reference") != NULL) {
            responses_change(c, take_any(c, entry, "reference"), false);
        } else if (rv == 0) {
            rv = responses_read_tool(c, tool, field, true);
            if (*first == NULL) { /* It is a search, or a built-in tool that is known already. */
                responses_change(c, tool, false);
            }
            responses_offer(c, *first);
        }
    }
    return rv;
}

int responses_read_tool_update(struct conv *c, yyjson_val *update, size_t at)
{
    yyjson_val *replace = take_peek(c, update, "replace"), *tool;
    size_t i, n;

    if (yyjson_is_arr(replace)) {
        conv_change_tools(c, (struct conv_tool){.removed = true});
        return responses_read_entries(c, replace, "replace", at);
    }
    yyjson_arr_foreach(take_list(c, update, "remove"), i, n, tool)
    {
        responses_change(c, tool, true);
    }
    return responses_read_entries(c, take_peek(c, update, "add"), "add", at);
}

/* Sets @ret to the first tool that the item adds, or to NULL. */
static int responses_read_item_tools(struct conv *c, yyjson_val *item, size_t at,
                                     struct conv_tool **ret)
{
    struct conv_tool **first = c->last_tool;
    int rv = responses_read_list(c, take_peek(c, item, "tools"),
                                 arena_printf(c->arena, "input[%zu].tools", at));

    *ret = *first;
    responses_offer(c, c->tool_changes != NULL ? *first : NULL);
    return rv;
}

/* A tool may be declared again later in the conversation, and then the last definition counts. */
int responses_read_additional_tools(struct conv *c, yyjson_val *item, size_t at)
{
    struct conv_tool *t;
    int rv = responses_read_item_tools(c, item, at, &t);

    (void)take_word(c, item, "role", "developer");
    for (; t != NULL; t = t->next) {
        if (!t->deferred) {
            conv_find_tool(c, t->name);
        }
    }
    return rv;
}

int responses_read_search_call(struct conv *c, yyjson_val *item, size_t at)
{
    struct slice id = take_str(c, item, "call_id");
    yyjson_val *args = take_any(c, item, "arguments");
    struct conv_part *p;

    (void)take_word(c, item, "execution", "client");
    if (take_word(c, item, "execution", "server") || id.n == 0) {
        conv_ignore(c, arena_printf(c->arena, "input[%zu]", at));
        return 0;
    }
    p = conv_add(c, conv_add_turn(c, CONV_ASSISTANT, at), CONV_CALL);
    p->id = id;
    p->tool = SLICE(TOOL_SEARCH);
    p->args = yyjson_is_str(args) ? json_slice(args)
              : args != NULL      ? conv_json(c, args)
                                  : SLICE("{}");
    return 0;
}

int responses_read_search_output(struct conv *c, yyjson_val *item, size_t at)
{
    struct slice id = take_str(c, item, "call_id");
    struct conv_part *result = NULL;
    struct conv_tool *found;
    int rv = responses_read_item_tools(c, item, at, &found);

    (void)take_word(c, item, "execution", "client");
    /* The provider's own search has no call here, so its execution is left to be reported. */
    if (!yyjson_equals_str(take_peek(c, item, "execution"), "server") && id.n > 0) {
        result = conv_add(c, conv_add_turn(c, CONV_USER, at), CONV_RESULT);
        result->id = id;
    }
    if (result != NULL && found == NULL) {
        conv_add_within(c, result, CONV_TEXT)->text = SLICE("No tools were found.");
    }
    for (const struct conv_tool *t = found; t != NULL; t = t->next) {
        conv_find_tool(c, t->name);
        if (result != NULL) {
            conv_add_within(c, result, CONV_TEXT)->text =
                slice_str(arena_printf(c->arena, TOOL_FOUND, SLICE_FMT(t->name)));
        }
    }
    return rv;
}

int responses_read_choice(struct conv *c, yyjson_val *choice)
{
    struct slice type = take_str(c, choice, "type");

    if (responses_client_tool(c->built_in_tools, type) != NULL) {
        c->choice = CONV_CHOICE_ONE;
        c->choice_set = true;
        c->choice_name = type;
        return 0;
    }
    if (type.n > 0 && !slice_eq(type, SLICE("function")) && !slice_eq(type, SLICE("custom")) &&
        !slice_eq(type, SLICE("allowed_tools"))) {
        (void)take_value(c, choice);
        return conv_refuse(c, "tool_choice", "only OpenAI runs tools of this type");
    }
    return openai_read_choice(c, choice);
}

/* GPT knows some tools by their type alone, although the client runs them. Other models get them as
 * functions, whose arguments are one member of the call's item. */
#include "base/check.h"
#include "base/jsonw.h"
#include "node/llm/translate/core/take.h"
#include "node/llm/translate/responses/responses.h"

static const struct responses_client_tool client_tools[] = {
    {"apply_patch", "apply_patch_call", "operation", "Creates, updates or deletes one file.",
     "{\"type\":\"object\",\"required\":[\"type\",\"path\"],\"properties\":{"
     "\"type\":{\"type\":\"string\",\"enum\":[\"create_file\",\"update_file\",\"delete_file\"]},"
     "\"path\":{\"type\":\"string\"},\"diff\":{\"type\":\"string\",\"description\":"
     "\"For create_file: the content, with + before each line. For update_file: hunks without "
     "line numbers. Each starts with a line @@, and its lines start with a space (context), - or "
     "+.\"}}}",
     "{\"type\":\"update_file\",\"path\":\"\",\"diff\":\"\"}", ""},
    {"shell", "shell_call", "action", "Runs shell commands on the user's computer, in order.",
     "{\"type\":\"object\",\"required\":[\"commands\"],\"properties\":{"
     "\"commands\":{\"type\":\"array\",\"items\":{\"type\":\"string\"}},"
     "\"timeout_ms\":{\"type\":\"integer\"},\"max_output_length\":{\"type\":\"integer\"}}}",
     "{\"commands\":[]}", "timeout_ms max_output_length"},
};

const struct responses_client_tool *responses_client_tool(unsigned set, struct slice name)
{
    for (size_t i = 0; i < ARRAY_LEN(client_tools); i++) {
        if ((set >> i & 1) && slice_eq(name, slice_str(client_tools[i].name))) {
            return &client_tools[i];
        }
    }
    return NULL;
}

/* A shell in a container is the provider's. */
static bool client_is_local(struct conv *c, yyjson_val *holder)
{
    yyjson_val *environment = take_peek(c, holder, "environment");

    return environment == NULL || take_word(c, environment, "type", "local");
}

bool responses_add_client_tool(struct conv *c, yyjson_val *tool, struct slice type)
{
    const struct responses_client_tool *row = responses_client_tool(~0u, type);
    struct conv_tool *t;

    if (row == NULL || !client_is_local(c, tool)) {
        return false;
    }
    if (responses_client_tool(c->built_in_tools, type) == NULL) {
        t = conv_add_tool(c, slice_str(row->name));
        t->description = slice_str(row->description);
        t->schema = conv_parse(c, slice_str(row->schema));
        c->built_in_tools |= 1u << (row - client_tools);
    }
    return true;
}

static void client_add_text(struct conv *c, struct conv_part *result, struct slice text)
{
    if (text.n > 0) {
        conv_add_within(c, result, CONV_TEXT)->text = text;
    }
}

static void client_read_output(struct conv *c, struct conv_part *result, yyjson_val *item)
{
    yyjson_val *command;
    size_t i, n;

    result->failed = take_word(c, item, "status", "failed");
    (void)take_count(c, item, "max_output_length");
    client_add_text(c, result, take_str(c, item, "output"));
    yyjson_arr_foreach(take_peek(c, item, "output"), i, n, command)
    {
        yyjson_val *outcome = take_object(c, command, "outcome");
        const struct slice code = conv_number(c, yyjson_obj_get(outcome, "exit_code"));
        client_add_text(c, result, take_str(c, command, "stdout"));
        client_add_text(c, result, take_str(c, command, "stderr"));
        client_add_text(c, result,
                        code.n > 0
                            ? slice_str(arena_printf(c->arena, "Exit code: %.*s", SLICE_FMT(code)))
                            : SLICE("The command timed out."));
    }
    if (result->parts == NULL) {
        client_add_text(c, result, result->failed ? SLICE("Failed.") : SLICE("Done."));
    }
}

int responses_read_client_item(struct conv *c, yyjson_val *item, size_t at, bool is_result)
{
    const struct slice type = take_str(c, item, "type");
    const struct responses_client_tool *row =
        responses_client_tool(~0u, slice_of(type.p, slice_search(type, SLICE("_call"))));
    struct conv_part *p;

    if (row == NULL || !client_is_local(c, item)) {
        return responses_refuse_item(c, item, at);
    }
    p = conv_add(c, conv_add_turn(c, is_result ? CONV_USER : CONV_ASSISTANT, at),
                 is_result ? CONV_RESULT : CONV_CALL);
    p->id = take_str(c, item, "call_id");
    if (is_result) {
        client_read_output(c, p, item);
    } else {
        yyjson_val *args = take_object(c, item, row->arguments);
        p->tool = slice_str(row->name);
        p->args = args != NULL ? conv_json(c, args) : SLICE("{}");
    }
    return p->id.n > 0 ? 0 : conv_invalid(c, "the ID of a tool call", "input[%zu].call_id", at);
}

void responses_write_client_call(struct jsonw *w, const struct responses_client_tool *tool,
                                 struct slice args)
{
    yyjson_doc *doc = NULL;
    yyjson_val *root, *key, *v;
    size_t i, n;

    (void)json_parse_loose(args.n > 0 ? args : slice_str(tool->blank), &doc);
    root = yyjson_doc_get_root(doc);
    jsonw_kobj(w, tool->arguments);
    yyjson_obj_foreach(root, i, n, key, v)
    {
        jsonw_key(w, yyjson_get_str(key));
        jsonw_val(w, v);
    }
    for (struct slice rest = slice_str(tool->nullable); rest.n > 0;) {
        char name[32];
        if (slice_copy_str(scan_word(&rest), name, sizeof name) && !yyjson_obj_get(root, name)) {
            jsonw_key(w, name);
            jsonw_raw(w, SLICE("null"));
        }
    }
    jsonw_obj_end(w);
    if (strcmp(tool->name, "shell") == 0) {
        jsonw_key(w, "environment");
        jsonw_raw(w, SLICE("null"));
    }
    yyjson_doc_free(doc);
}

#include "base/jsonw.h"
#include "node/llm/dialect/dialog.h"

#define DIALOG_TOOLS_DEPTH 4

void dialog_write_message(struct jsonw *w, enum dialect d, const char *role, struct slice text)
{
    jsonw_obj(w);
    jsonw_kstr(w, "role", role);
    jsonw_key_slice(w, dialog_apis[d].content);
    if (d == DIALECT_GEMINI || d == DIALECT_BEDROCK) {
        jsonw_arr(w);
        jsonw_obj(w);
        jsonw_kslice(w, "text", text);
        jsonw_obj_end(w);
        jsonw_arr_end(w);
    } else {
        jsonw_slice(w, text);
    }
    jsonw_obj_end(w);
}

void dialog_write_image(struct jsonw *w, struct slice url)
{
    jsonw_obj(w);
    jsonw_kstr(w, "type", "image_url");
    jsonw_kobj(w, "image_url");
    jsonw_kslice(w, "url", url);
    jsonw_obj_end(w);
    jsonw_obj_end(w);
}

void dialog_write_call(struct jsonw *w, struct slice id, struct slice name, struct slice arguments)
{
    jsonw_obj(w);
    jsonw_kslice(w, "id", id);
    jsonw_kstr(w, "type", "function");
    jsonw_kobj(w, "function");
    jsonw_kslice(w, "name", name);
    jsonw_kslice(w, "arguments", arguments);
    jsonw_obj_end(w);
    jsonw_obj_end(w);
}

/* Some SDKs encode JSON once more, as a string. */
static struct body dialog_decode(struct body v, struct arena *a)
{
    return body_starts(v, SLICE("{")) || body_starts(v, SLICE("["))
               ? body_of_text(body_string(v, a))
               : v;
}

static void dialog_write_tool(struct jsonw *w, struct body tool, bool is_complete, struct arena *a)
{
    const struct slice about = body_string(body_get(tool, "description"), a);
    const struct body given =
        dialog_member(tool, "parameters input_schema inputSchema.json inputSchema "
                            "parametersJsonSchema parameters_json_schema");
    const struct body schema = is_complete ? given : dialog_decode(given, a);
    const struct slice json =
        body_type(schema) == BODY_OBJECT ? body_text(schema, BODY_WHOLE, a) : SLICE("");
    yyjson_doc *doc = NULL;

    jsonw_obj(w);
    jsonw_kstr(w, "type", "function");
    jsonw_kobj(w, "function");
    jsonw_kslice(w, "name", body_string(body_get(tool, "name"), a));
    if (about.n > 0 || is_complete) {
        jsonw_kslice(w, "description", about);
    }
    if (json.n > 0 && (is_complete || json_parse_raw_numbers(json, &doc, NULL) == 0)) {
        jsonw_kraw(w, "parameters", json);
        yyjson_doc_free(doc);
    }
    jsonw_obj_end(w);
    jsonw_obj_end(w);
}

static void dialog_write_nested(struct jsonw *w, struct body v, bool is_complete, unsigned depth,
                                struct arena *a)
{
    struct body_iter it;
    struct body inner;

    v = is_complete ? v : dialog_decode(v, a);
    for (body_iter_init(&it, v); depth > 0 && body_type(v) == BODY_ARRAY && body_next(&it);) {
        dialog_write_nested(w, it.value, is_complete, depth - 1, a);
    }
    inner = dialog_member(v, "function toolSpec functionDeclarations function_declarations");
    inner = body_is_given(inner) ? inner : body_member(v, SLICE("tool.json_schema"));
    if (body_is_given(inner) && depth > 0) {
        dialog_write_nested(w, inner, is_complete, depth - 1, a);
    }
    if ((is_complete || !body_is_given(inner) || depth == 0) &&
        body_string(dialog_member(v, "name"), a).n > 0) {
        dialog_write_tool(w, v, is_complete, a);
    }
}

void dialog_write_tools(struct jsonw *w, struct body tools, bool is_complete)
{
    struct arena a;

    arena_init(&a, NULL);
    dialog_write_nested(w, tools, is_complete, DIALOG_TOOLS_DEPTH, &a);
    arena_deinit(&a);
}

/* Writes the parts of a repaired request. One that fitting has added starts from a blank. */
#include "node/llm/translate/repair/repair_i.h"

/* Where each API has the members that fitting changes. */
static const struct parts_paths {
    const char *call_id, *tool, *args, *signature, *result_id, *output;
    const char *blank_text, *blank_result;
} parts_paths[DIALECT_N_] = {
    [DIALECT_OPENAI] = {"id", "function.name", "function.arguments",
                        "extra_content.google.thought_signature", "tool_call_id", "content",
                        "{\"type\":\"text\"}", "{\"role\":\"tool\"}"},
    [DIALECT_RESPONSES] = {"call_id", "name", "arguments", NULL, "call_id", "output",
                           "{\"type\":\"input_text\"}", "{\"type\":\"function_call_output\"}"},
    [DIALECT_ANTHROPIC] = {"id", "name", "input", NULL, "tool_use_id", "content",
                           "{\"type\":\"text\"}", "{\"type\":\"tool_result\",\"is_error\":true}"},
    [DIALECT_GEMINI] = {"functionCall.id", "functionCall.name", "functionCall.args",
                        "thoughtSignature", "functionResponse.id",
                        "functionResponse.response.error", "{}", "{}"},
};

static const struct conv_part parts_blank;

static yyjson_val *parts_value(const struct conv_part *p)
{
    return p->origin != NULL ? p->origin->value : NULL;
}

/* Returns what the JSON that @p starts from says. */
static const struct conv_part *parts_read(const struct conv_part *p)
{
    return parts_value(p) != NULL ? &p->origin->read : &parts_blank;
}

static struct slice parts_start(struct repair *r, const struct conv_part *p, const char *blank)
{
    return parts_value(p) != NULL ? origin_text(r->c, parts_value(p)) : slice_str(blank);
}

static bool parts_keeps_mark(const struct conv_part *p)
{
    return p->cache_breakpoint == parts_read(p)->cache_breakpoint &&
           p->cache_long == parts_read(p)->cache_long;
}

static struct slice parts_string(struct repair *r, const struct conv_part *p)
{
    if (yyjson_is_str(parts_value(p)) && slice_eq(p->text, parts_read(p)->text)) {
        return origin_text(r->c, parts_value(p));
    }
    return patch_string(r->arena, p->text);
}

static struct slice parts_text(struct repair *r, const struct conv_part *p, enum conv_role role)
{
    const char *blank = parts_paths[r->dialect].blank_text;

    if (yyjson_is_obj(parts_value(p))) {
        return repair_string(r, parts_start(r, p, blank), "text", parts_read(p)->text, p->text);
    }
    if (r->dialect == DIALECT_RESPONSES && role == CONV_ASSISTANT) {
        blank = "{\"type\":\"output_text\"}";
    }
    return patch_set(r->arena, slice_str(blank), "text", parts_string(r, p));
}

/* Gemini's IDs are optional, and the reader has made up those that are missing. */
static bool parts_has_id(struct repair *r, const struct conv_part *call)
{
    return r->dialect != DIALECT_GEMINI ||
           (call != NULL && patch_get(parts_start(r, call, ""), "functionCall.id").n > 0);
}

/* An item's ID has a prefix for its type. */
static struct slice parts_retype(struct repair *r, struct slice json, const char *type)
{
    return patch_word(r->arena, patch_set(r->arena, json, "id", SLICE("")), "type", type);
}

static struct slice parts_call(struct repair *r, const struct conv_part *p)
{
    const struct parts_paths *paths = &parts_paths[r->dialect];
    const struct conv_part *read = parts_read(p);
    struct slice json = parts_start(r, p, "{\"type\":\"function_call\"}"), tool = read->tool;

    if (read->custom && !p->custom) {
        json = parts_retype(r, json, "function_call");
        json = patch_set(r->arena, json, "input", SLICE(""));
    }
    if (parts_has_id(r, p)) {
        json = repair_string(r, json, paths->call_id, read->id, p->id);
    }
    if (origin_repairs(r->c, FIT_TOOL_TYPES) && patch_get(json, "namespace").n > 0) {
        json = patch_set(r->arena, json, "namespace", SLICE(""));
        tool = SLICE("");
    }
    if (!p->custom || origin_repairs(r->c, FIT_TOOL_TYPES)) { /* Otherwise its tool is carried. */
        json = repair_string(r, json, paths->tool, tool, p->tool);
    }
    if (r->dialect == DIALECT_OPENAI || r->dialect == DIALECT_RESPONSES) {
        json = repair_string(r, json, paths->args, read->args, p->args);
    } else if (!slice_eq(read->args, p->args)) {
        json = patch_set(r->arena, json, paths->args, p->args);
    }
    if (paths->signature != NULL) {
        json = repair_string(r, json, paths->signature, read->signature, p->signature);
    }
    return json;
}

static struct slice parts_gemini_result(struct repair *r, const struct conv_part *p,
                                        struct slice json)
{
    if (parts_value(p) == NULL) {
        json = repair_string(r, json, "functionResponse.name", SLICE(""), p->pair->tool);
        return repair_string(r, json, parts_paths[r->dialect].output, SLICE(""), p->parts->text);
    }
    if (p->pair == NULL) {
        return json;
    }
    return repair_string(r, json, "functionResponse.name", parts_read(p->pair)->tool,
                         p->pair->tool);
}

static struct slice parts_result(struct repair *r, const struct conv_part *p)
{
    const struct parts_paths *paths = &parts_paths[r->dialect];
    struct slice json = parts_start(r, p, paths->blank_result), output;
    yyjson_val *old = yyjson_obj_get(parts_value(p), paths->output);

    if (parts_has_id(r, p->pair)) {
        json = repair_string(r, json, paths->result_id, parts_read(p)->id, p->id);
    }
    if (r->dialect == DIALECT_GEMINI) {
        return parts_gemini_result(r, p, json);
    }
    if (r->dialect == DIALECT_RESPONSES && p->pair != NULL && parts_read(p->pair)->custom) {
        if (!p->pair->custom) {
            json = parts_retype(r, json, "function_call_output");
        } else if (parts_value(p) == NULL) {
            json = parts_retype(r, json, "custom_tool_call_output");
        }
    }
    output = repair_content(r, p->parts, NULL, CONV_USER, old);
    if (output.p == origin_text(r->c, old).p) {
        return json;
    }
    return patch_set(r->arena, json, paths->output, output);
}

struct slice repair_part(struct repair *r, const struct conv_part *p, enum conv_role role)
{
    struct slice json;

    if (p->kind == CONV_CALL) {
        json = parts_call(r, p);
    } else if (p->kind == CONV_RESULT) {
        json = parts_result(r, p);
    } else if (p->kind == CONV_TEXT && !p->carried) {
        json = parts_text(r, p, role);
    } else {
        json = origin_text(r->c, parts_value(p));
    }
    return parts_keeps_mark(p) ? json : repair_mark(r, json, p->cache_breakpoint, p->cache_long);
}

/* Chat Completions has calls, reasoning and more in other members of the message. */
static bool parts_is_content(const struct repair *r, const struct conv_part *p)
{
    if (p->kind == CONV_CALL) {
        return r->dialect != DIALECT_OPENAI;
    }
    return parts_value(p) != NULL || p->kind == CONV_RESULT ||
           (p->kind == CONV_TEXT && !p->carried);
}

/* Whether @p can be all of a content that is a string. */
static bool parts_is_plain(const struct repair *r, const struct conv_part *p, yyjson_val *old)
{
    return p->kind == CONV_TEXT && !p->carried && !yyjson_is_obj(parts_value(p)) &&
           (!p->cache_breakpoint || parts_keeps_mark(p)) &&
           (yyjson_is_str(old) || (r->dialect != DIALECT_GEMINI && !yyjson_is_arr(old)));
}

struct slice repair_content(struct repair *r, const struct conv_part *first,
                            const struct conv_part *end, enum conv_role role, yyjson_val *old)
{
    const struct conv_part *only = NULL;
    struct patch_list list = {0};
    size_t n = 0;

    for (const struct conv_part *p = first; p != end; p = p->next) {
        if (parts_is_content(r, p)) {
            only = p;
            n++;
        }
    }
    if (n == 1 && parts_is_plain(r, only, old)) {
        return parts_string(r, only);
    }
    if (n == 0 && yyjson_is_str(old)) {
        return origin_text(r->c, old); /* Only a blank block is invalid. */
    }
    if (n == 0 && yyjson_arr_size(old) > 0 && r->dialect != DIALECT_GEMINI) {
        return SLICE("\"\""); /* Some servers reject an empty list. */
    }
    for (const struct conv_part *p = first; p != end; p = p->next) {
        if (parts_is_content(r, p)) {
            patch_add(r->arena, &list, repair_part(r, p, role));
        }
    }
    return repair_list(r, &list, old);
}

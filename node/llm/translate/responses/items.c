/* Reads `input` from a Responses request. Each item becomes a turn, and conv_normalize() merges
 * them. */
#include "base/check.h"
#include "node/llm/translate/responses/responses.h"

#define ITEM_TEXT_MAX (64u << 20)

/* --- parts of messages and tool results --- */

static int responses_bad_part(struct conv *c, const struct conv_part *p, const char *expected,
                              const char *member)
{
    return conv_invalid(c, expected, "input[%u].content[%u].%s", p->turn_at, p->at, member);
}

static int responses_read_text(struct conv *c, struct conv_part *p, yyjson_val *part)
{
    yyjson_val *text = yyjson_obj_get(part, p->kind == CONV_REFUSAL ? "refusal" : "text");

    p->text = json_slice(text);
    return yyjson_is_str(text) ? 0 : responses_bad_part(c, p, "a string", "text");
}

static int responses_refuse_id(struct conv *c, const struct conv_part *p)
{
    return conv_refuse_part(
        c, p, "a file_id works only with the provider that stores the file; send the file inline");
}

static int responses_read_image(struct conv *c, struct conv_part *p, yyjson_val *part)
{
    p->detail = json_slice(yyjson_obj_get(part, "detail"));
    if (yyjson_is_str(yyjson_obj_get(part, "file_id"))) {
        return responses_refuse_id(c, p);
    }
    if (!conv_read_url(p, json_slice(yyjson_obj_get(part, "image_url")))) {
        return responses_bad_part(
            c, p, "an https: URL or a base64-encoded image (data:image/png;base64,...)",
            "image_url");
    }
    return conv_check_image(c, p);
}

static int responses_read_file(struct conv *c, struct conv_part *p, yyjson_val *part)
{
    struct slice data = json_slice(yyjson_obj_get(part, "file_data"));
    struct slice url = json_slice(yyjson_obj_get(part, "file_url"));

    p->name = json_slice(yyjson_obj_get(part, "filename"));
    if (yyjson_is_str(yyjson_obj_get(part, "file_id"))) {
        return responses_refuse_id(c, p);
    }
    if (url.n > 0) {
        return conv_read_url(p, url) ? 0 : responses_bad_part(c, p, "a URL (https:)", "file_url");
    }
    if (!conv_read_url(p, data)) { /* Treat it as bare base64. */
        p->url = SLICE("");
        p->data = data;
        p->mime = SLICE("application/pdf");
    }
    return data.n > 0 ? 0 : responses_bad_part(c, p, "the file in base64", "file_data");
}

static int responses_read_audio(struct conv *c, struct conv_part *p, yyjson_val *part)
{
    yyjson_val *audio = yyjson_obj_get(part, "input_audio");
    bool mp3 = slice_eq(json_slice(yyjson_obj_get(audio, "format")), SLICE("mp3"));

    p->data = json_slice(yyjson_obj_get(audio, "data"));
    p->mime = mp3 ? SLICE("audio/mpeg") : SLICE("audio/wav");
    return p->data.n > 0
               ? 0
               : responses_bad_part(c, p, "an object with data and format", "input_audio");
}

static const struct responses_part {
    const char *type;
    enum conv_kind kind;
    int (*read)(struct conv *c, struct conv_part *p, yyjson_val *part);
} responses_parts[] = {
    {"input_text", CONV_TEXT, responses_read_text},
    {"output_text", CONV_TEXT, responses_read_text},
    {"text", CONV_TEXT, responses_read_text},
    {"refusal", CONV_REFUSAL, responses_read_text},
    {"input_image", CONV_IMAGE, responses_read_image},
    {"input_file", CONV_FILE, responses_read_file},
    {"input_audio", CONV_AUDIO, responses_read_audio},
};

/* @within is the enclosing tool result, or NULL for a part of a message. */
static struct conv_part *responses_add(struct conv *c, struct conv_turn *t,
                                       struct conv_part *within, enum conv_kind kind)
{
    return within != NULL ? conv_add_within(c, within, kind) : conv_add(c, t, kind);
}

static int responses_read_part(struct conv *c, struct conv_turn *t, struct conv_part *within,
                               yyjson_val *part, size_t at)
{
    struct slice type = json_slice(yyjson_obj_get(part, "type"));

    for (size_t i = 0; i < sizeof responses_parts / sizeof responses_parts[0]; i++) {
        const struct responses_part *row = &responses_parts[i];
        if (slice_eq(type, slice_str(row->type))) {
            struct conv_part *p = responses_add(c, t, within, row->kind);
            p->at = (unsigned)at;
            return row->read(c, p, part);
        }
    }
    return conv_invalid(c,
                        "input_text, input_image, input_file, input_audio, output_text or refusal",
                        "input[%u].content[%zu].type", t->at, at);
}

/* Reads a string or a list of parts. */
static int responses_read_content(struct conv *c, struct conv_turn *t, struct conv_part *within,
                                  yyjson_val *content)
{
    yyjson_val *part;
    size_t i, n;
    int rv = 0;

    if (yyjson_is_str(content)) {
        responses_add(c, t, within, CONV_TEXT)->text = json_slice(content);
        return 0;
    }
    if (!yyjson_is_arr(content)) {
        return conv_invalid(c, "a string or a list of parts", "input[%u].%s", t->at,
                            within != NULL ? "output" : "content");
    }
    yyjson_arr_foreach(content, i, n, part)
    {
        rv = rv != 0 ? rv : responses_read_part(c, t, within, part, i);
    }
    return rv;
}

/* --- items --- */

static int responses_read_message(struct conv *c, yyjson_val *item, size_t at)
{
    static const struct {
        const char *name;
        enum conv_role role;
    } rows[] = {{"user", CONV_USER},
                {"assistant", CONV_ASSISTANT},
                {"system", CONV_SYSTEM},
                {"developer", CONV_SYSTEM}};
    struct slice role = json_slice(yyjson_obj_get(item, "role"));

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if (slice_eq(role, slice_str(rows[i].name))) {
            return responses_read_content(c, conv_add_turn(c, rows[i].role, at), NULL,
                                          yyjson_obj_get(item, "content"));
        }
    }
    return conv_invalid(c, "user, assistant, system or developer", "input[%zu].role", at);
}

/* Returns a JSON object. Truncated arguments are wrapped as {"_raw": text}, so that the
 * conversation can continue. */
static struct slice responses_args(struct conv *c, struct slice text)
{
    yyjson_doc *doc = NULL;
    bool ok;
    struct jsonw w;
    struct buf b;

    if (slice_trim(text).n == 0) {
        return SLICE("{}");
    }
    ok = json_parse(text, &doc, NULL) == 0 && yyjson_is_obj(yyjson_doc_get_root(doc));
    yyjson_doc_free(doc);
    if (!ok) {
        buf_init(&b, 6 * text.n + 64);
        jsonw_init(&w, &b);
        jsonw_obj(&w);
        jsonw_kslice(&w, "_raw", text);
        jsonw_obj_end(&w);
        text = arena_slice(c->arena, buf_slice(&b));
        buf_deinit(&b);
    }
    return text;
}

static int responses_read_call(struct conv *c, yyjson_val *item, size_t at)
{
    struct conv_part *p = conv_add(c, conv_add_turn(c, CONV_ASSISTANT, at), CONV_CALL);

    p->custom = slice_eq(json_slice(yyjson_obj_get(item, "type")), SLICE("custom_tool_call"));
    p->id = json_slice(yyjson_obj_get(item, "call_id"));
    p->tool = responses_tool_name(c, json_slice(yyjson_obj_get(item, "namespace")),
                                  json_slice(yyjson_obj_get(item, "name")));
    p->args = p->custom ? json_slice(yyjson_obj_get(item, "input"))
                        : responses_args(c, json_slice(yyjson_obj_get(item, "arguments")));
    return p->id.n > 0 && p->tool.n > 0
               ? 0
               : conv_invalid(c, "an object with call_id and name", "input[%zu]", at);
}

static int responses_read_result(struct conv *c, yyjson_val *item, size_t at)
{
    struct conv_turn *t = conv_add_turn(c, CONV_USER, at);
    struct conv_part *p = conv_add(c, t, CONV_RESULT);

    p->id = json_slice(yyjson_obj_get(item, "call_id"));
    return p->id.n > 0
               ? responses_read_content(c, t, p, yyjson_obj_get(item, "output"))
               : conv_invalid(c, "the ID of the corresponding tool call", "input[%zu].call_id", at);
}

/* Joins the texts of a reasoning item's `summary`, or of its `content` if there is no summary. */
static struct slice responses_reasoning(struct conv *c, yyjson_val *item)
{
    yyjson_val *summary = yyjson_obj_get(item, "summary"), *part;
    yyjson_val *list = yyjson_arr_size(summary) > 0 ? summary : yyjson_obj_get(item, "content");
    struct slice text;
    struct buf b;
    size_t i, n;

    buf_init(&b, ITEM_TEXT_MAX);
    yyjson_arr_foreach(list, i, n, part)
    {
        buf_add_str(&b, i > 0 ? "\n\n" : "");
        buf_add_slice(&b, json_slice(yyjson_obj_get(part, "text")));
    }
    text = arena_slice(c->arena, buf_slice(&b));
    buf_deinit(&b);
    return text;
}

/* Returns the conversation's last part if it is a tool call, or NULL. */
static struct conv_part *responses_last_call(struct conv *c)
{
    struct conv_turn *t = c->turns != NULL ? CONTAINER_OF(c->last, struct conv_turn, next) : NULL;
    struct conv_part *p =
        t != NULL && t->parts != NULL ? CONTAINER_OF(t->last, struct conv_part, next) : NULL;

    return p != NULL && p->kind == CONV_CALL ? p : NULL;
}

static int responses_read_reasoning(struct conv *c, yyjson_val *item, size_t at)
{
    struct slice signature = json_slice(yyjson_obj_get(item, "encrypted_content"));
    enum responses_signature kind;
    enum conv_vendor vendor = responses_signature_of(&signature, &kind);
    struct conv_part *p = responses_last_call(c);

    if (kind == RESPONSES_SIGNATURE_CALL) {
        if (p != NULL) {
            p->signature = signature;
            p->vendor = vendor;
        }
        return 0;
    }
    p = conv_add(c, conv_add_turn(c, CONV_ASSISTANT, at), CONV_THINKING);
    p->text = responses_reasoning(c, item);
    p->signature = signature;
    p->vendor = signature.n > 0 ? vendor : CONV_VENDOR_NONE;
    p->redacted =
        kind == RESPONSES_SIGNATURE_REDACTED || (vendor == CONV_VENDOR_OPENAI && p->text.n == 0);
    return 0;
}

static int responses_read_reference(struct conv *c, yyjson_val *item, size_t at)
{
    char name[48];

    (void)item;
    (void)snprintf(name, sizeof name, "input[%zu]", at);
    return conv_refuse(c, name,
                       "an item_reference works only with the account that stores the item; send "
                       "whole items (store: false)");
}

/* Skips a provider-side search. The following message contains its findings. */
static int responses_skip_item(struct conv *c, yyjson_val *item, size_t at)
{
    (void)item;
    conv_ignore(c, arena_printf(c->arena, "input[%zu]", at));
    return 0;
}

static const struct responses_item {
    const char *type;
    int (*read)(struct conv *c, yyjson_val *item, size_t at);
} responses_items[] = {
    {"message", responses_read_message},
    {"function_call", responses_read_call},
    {"custom_tool_call", responses_read_call},
    {"function_call_output", responses_read_result},
    {"custom_tool_call_output", responses_read_result},
    {"reasoning", responses_read_reasoning},
    {"item_reference", responses_read_reference},
    {"web_search_call", responses_skip_item},
    {"file_search_call", responses_skip_item},
};

static int responses_read_item(struct conv *c, yyjson_val *item, size_t at)
{
    struct slice type = json_slice(yyjson_obj_get(item, "type"));
    char name[48];

    if (type.n == 0 && yyjson_obj_get(item, "role") != NULL) {
        return responses_read_message(c, item, at);
    }
    if (type.n == 0 && yyjson_is_str(yyjson_obj_get(item, "id"))) {
        return responses_read_reference(c, item, at);
    }
    for (size_t i = 0; i < sizeof responses_items / sizeof responses_items[0]; i++) {
        if (slice_eq(type, slice_str(responses_items[i].type))) {
            return responses_items[i].read(c, item, at);
        }
    }
    if (type.n == 0) {
        return conv_invalid(c, "an item with a type, or a message with a role", "input[%zu]", at);
    }
    (void)snprintf(name, sizeof name, "input[%zu]", at);
    return conv_refuse(c, name, "only OpenAI models support this item type");
}

int responses_read_input(struct conv *c, yyjson_val *input)
{
    yyjson_val *item;
    size_t i, n;
    int rv = 0;

    c->turns_name = "input";
    if (yyjson_is_str(input)) {
        conv_add(c, conv_add_turn(c, CONV_USER, 0), CONV_TEXT)->text = json_slice(input);
        return 0;
    }
    if (yyjson_arr_size(input) == 0) {
        return conv_invalid(c, "a string or a list of at least one item", "input");
    }
    yyjson_arr_foreach(input, i, n, item)
    {
        rv = rv != 0 ? rv : responses_read_item(c, item, i);
    }
    return rv;
}

int responses_read_instructions(struct conv *c, yyjson_val *instructions)
{
    conv_add(c, conv_add_turn(c, CONV_SYSTEM, 0), CONV_TEXT)->text = json_slice(instructions);
    return yyjson_is_str(instructions) ? 0 : conv_invalid(c, "a string", "instructions");
}

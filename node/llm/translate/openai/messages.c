/* `messages`: what was said so far. */
#include "node/llm/translate/openai/openai.h"

/* --- reading: parts --- */

/* Some clients of gateways mark what a vendor is to keep, in Anthropic's way. */
static void openai_read_mark(struct conv_part *p, yyjson_val *part)
{
    yyjson_val *mark = yyjson_obj_get(part, "cache_control");

    p->mark = yyjson_is_obj(mark) || yyjson_is_obj(yyjson_obj_get(part, "prompt_cache_breakpoint"));
    p->mark_long = slice_eq(json_slice(yyjson_obj_get(mark, "ttl")), SLICE("1h"));
}

static int openai_read_file(struct conv *c, struct conv_part *p, yyjson_val *file)
{
    struct slice data = json_slice(yyjson_obj_get(file, "file_data"));

    p->name = json_slice(yyjson_obj_get(file, "filename"));
    if (yyjson_is_str(yyjson_obj_get(file, "file_id"))) {
        return conv_refuse_part(c, p, "only the provider that keeps the file knows its file_id");
    }
    if (!conv_read_url(p, data)) { /* Or the bare bytes. */
        p->url = SLICE("");
        p->data = data;
        p->mime = SLICE("application/pdf");
    }
    return data.n > 0 ? 0
                      : conv_bad(c, "an object with file_data", "messages[%u].content[%u].file",
                                 p->turn_at, p->at);
}

static int openai_read_image(struct conv *c, struct conv_part *p, yyjson_val *image)
{
    struct slice url = json_slice(yyjson_is_str(image) ? image : yyjson_obj_get(image, "url"));

    p->detail = json_slice(yyjson_obj_get(image, "detail"));
    if (!conv_read_url(p, url)) {
        return conv_bad(c, "a URL (https:) or a picture in base64 (data:image/png;base64,...)",
                        "messages[%u].content[%u].image_url", p->turn_at, p->at);
    }
    return conv_check_image(c, p);
}

static int openai_read_audio(struct conv *c, struct conv_part *p, yyjson_val *audio)
{
    p->data = json_slice(yyjson_obj_get(audio, "data"));
    p->mime = slice_eq(json_slice(yyjson_obj_get(audio, "format")), SLICE("mp3"))
                  ? SLICE("audio/mpeg")
                  : SLICE("audio/wav");
    return p->data.n > 0 ? 0
                         : conv_bad(c, "an object with data and format",
                                    "messages[%u].content[%u].input_audio", p->turn_at, p->at);
}

static const struct openai_part {
    const char *type, *value;
    enum conv_kind kind;
    int (*read)(struct conv *c, struct conv_part *p, yyjson_val *value);
} openai_parts[] = {
    {"text", "text", CONV_TEXT, NULL},
    {"refusal", "refusal", CONV_REFUSAL, NULL},
    {"image_url", "image_url", CONV_IMAGE, openai_read_image},
    {"file", "file", CONV_FILE, openai_read_file},
    {"input_audio", "input_audio", CONV_AUDIO, openai_read_audio},
};

static int openai_read_part(struct conv *c, struct conv_turn *t, struct conv_part *within,
                            yyjson_val *part, size_t at)
{
    struct slice type = json_slice(yyjson_obj_get(part, "type"));

    for (size_t i = 0; i < sizeof openai_parts / sizeof openai_parts[0]; i++) {
        const struct openai_part *row = &openai_parts[i];
        yyjson_val *value = yyjson_obj_get(part, row->value);
        struct conv_part *p;
        if (!slice_eq(type, slice_str(row->type))) {
            continue;
        }
        p = within != NULL ? conv_add_within(c, within, row->kind) : conv_add(c, t, row->kind);
        p->at = (unsigned)at;
        openai_read_mark(p, part);
        if (row->read != NULL) {
            return row->read(c, p, value);
        }
        p->text = json_slice(value);
        return yyjson_is_str(value)
                   ? 0
                   : conv_bad(c, "a string", "messages[%u].content[%zu].%s", t->at, at, row->value);
    }
    return conv_bad(c, "text, image_url, file, input_audio or refusal",
                    "messages[%u].content[%zu].type", t->at, at);
}

/* A text, a list of parts, or nothing. */
static int openai_read_content(struct conv *c, struct conv_turn *t, struct conv_part *within,
                               yyjson_val *content)
{
    yyjson_val *part;
    size_t i, n;
    int rv = 0;

    if (yyjson_is_str(content)) {
        struct conv_part *p =
            within != NULL ? conv_add_within(c, within, CONV_TEXT) : conv_add(c, t, CONV_TEXT);
        p->text = json_slice(content);
        return 0;
    }
    if (!yyjson_is_arr(content)) {
        return conv_bad(c, "a string or a list of parts", "messages[%u].content", t->at);
    }
    yyjson_arr_foreach(content, i, n, part)
    {
        rv = rv != 0 ? rv : openai_read_part(c, t, within, part, i);
    }
    return rv;
}

/* --- reading: what an assistant has said --- */

/* With the maker's signature; clients give back what they were given. */
static bool openai_read_details(struct conv *c, struct conv_turn *t, yyjson_val *details)
{
    yyjson_val *one;
    size_t i, n;

    yyjson_arr_foreach(details, i, n, one)
    {
        struct slice type = json_slice(yyjson_obj_get(one, "type"));
        struct conv_part *p = conv_add(c, t, CONV_THINKING);
        p->hidden = slice_eq(type, SLICE("reasoning.encrypted"));
        p->text = json_slice(
            yyjson_obj_get(one, slice_eq(type, SLICE("reasoning.summary")) ? "summary" : "text"));
        p->sign = json_slice(yyjson_obj_get(one, p->hidden ? "data" : "signature"));
        p->maker = openai_maker_of(json_slice(yyjson_obj_get(one, "format")));
    }
    return yyjson_arr_size(details) > 0;
}

/* Anthropic's own blocks, as some SDKs keep them. */
static bool openai_read_blocks(struct conv *c, struct conv_turn *t, yyjson_val *blocks)
{
    yyjson_val *one;
    size_t i, n;

    yyjson_arr_foreach(blocks, i, n, one)
    {
        struct conv_part *p = conv_add(c, t, CONV_THINKING);
        yyjson_val *data = yyjson_obj_get(one, "data");
        p->hidden = yyjson_is_str(data);
        p->text = json_slice(yyjson_obj_get(one, "thinking"));
        p->sign = json_slice(p->hidden ? data : yyjson_obj_get(one, "signature"));
        p->maker = CONV_MAKER_ANTHROPIC;
    }
    return yyjson_arr_size(blocks) > 0;
}

static void openai_read_thoughts(struct conv *c, struct conv_turn *t, yyjson_val *m)
{
    static const char *const names[] = {"reasoning_content", "reasoning"};

    if (openai_read_details(c, t, yyjson_obj_get(m, "reasoning_details")) ||
        openai_read_blocks(c, t, yyjson_obj_get(m, "thinking_blocks"))) {
        return;
    }
    for (size_t i = 0; i < 2; i++) {
        struct slice text = json_slice(yyjson_obj_get(m, names[i]));
        if (text.n > 0) {
            conv_add(c, t, CONV_THINKING)->text = text;
            return;
        }
    }
}

/* "" stands for no arguments; anything else must be an object. */
static int openai_read_args(struct conv *c, struct conv_part *p, struct slice args, size_t at)
{
    yyjson_doc *doc = NULL;
    bool good;

    p->args = slice_trim(args).n > 0 ? args : SLICE("{}");
    good = json_parse(p->args, &doc, NULL) == 0 && yyjson_is_obj(yyjson_doc_get_root(doc));
    yyjson_doc_free(doc);
    return good ? 0
                : conv_bad(c, "a JSON object as a string",
                           "messages[%u].tool_calls[%zu].function.arguments", p->turn_at, at);
}

static int openai_read_call(struct conv *c, struct conv_turn *t, yyjson_val *call, size_t at)
{
    yyjson_val *custom = yyjson_obj_get(call, "custom");
    yyjson_val *body = custom != NULL ? custom : yyjson_obj_get(call, "function");
    yyjson_val *google = yyjson_obj_get(yyjson_obj_get(call, "extra_content"), "google");
    struct conv_part *p = conv_add(c, t, CONV_CALL);

    p->at = (unsigned)at;
    p->id = json_slice(yyjson_obj_get(call, "id"));
    p->tool = json_slice(yyjson_obj_get(body, "name"));
    p->sign = json_slice(yyjson_obj_get(google, "thought_signature"));
    p->maker = p->sign.n > 0 ? CONV_MAKER_GOOGLE : CONV_MAKER_NONE;
    if (p->id.n == 0 || p->tool.n == 0) {
        return conv_bad(c, "an object with id and function.name", "messages[%u].tool_calls[%zu]",
                        t->at, at);
    }
    if (custom != NULL) {
        p->custom = true;
        p->args = json_slice(yyjson_obj_get(body, "input"));
        return 0;
    }
    return openai_read_args(c, p, json_slice(yyjson_obj_get(body, "arguments")), at);
}

static int openai_read_assistant(struct conv *c, struct conv_turn *t, yyjson_val *m)
{
    yyjson_val *content = yyjson_obj_get(m, "content"), *calls = yyjson_obj_get(m, "tool_calls");
    yyjson_val *old = yyjson_obj_get(m, "function_call"), *call;
    struct slice refusal = json_slice(yyjson_obj_get(m, "refusal"));
    size_t i, n;
    int rv = 0;

    openai_read_thoughts(c, t, m);
    if (yyjson_is_obj(yyjson_obj_get(m, "audio"))) {
        return conv_refuse(c, "audio", "only the provider that made the sound knows its id");
    }
    if (content != NULL && !yyjson_is_null(content)) {
        rv = openai_read_content(c, t, NULL, content);
    }
    if (refusal.n > 0) {
        conv_add(c, t, CONV_REFUSAL)->text = refusal;
    }
    yyjson_arr_foreach(calls, i, n, call)
    {
        rv = rv != 0 ? rv : openai_read_call(c, t, call, i);
    }
    if (yyjson_is_obj(old) && rv == 0) {
        struct conv_part *p = conv_add(c, t, CONV_CALL);
        p->id = slice_str(arena_printf(c->arena, "call_%u", t->at)); /* It has none. */
        p->tool = json_slice(yyjson_obj_get(old, "name"));
        c->called = p;
        rv = openai_read_args(c, p, json_slice(yyjson_obj_get(old, "arguments")), 0);
    }
    return rv;
}

static int openai_read_result(struct conv *c, size_t at, yyjson_val *m, const char *id)
{
    struct conv_turn *t = conv_add_turn(c, CONV_USER, at);
    struct conv_part *p = conv_add(c, t, CONV_RESULT);
    yyjson_val *content = yyjson_obj_get(m, "content");

    openai_read_mark(p, m);
    p->id = json_slice(yyjson_obj_get(m, id));
    if (c->called != NULL && strcmp(id, "name") == 0 && slice_eq(p->id, c->called->tool)) {
        p->id = c->called->id;
    }
    if (p->id.n == 0) {
        return conv_bad(c, "the id of the call that it answers", "messages[%zu].%s", at, id);
    }
    return content == NULL || yyjson_is_null(content) ? 0 : openai_read_content(c, t, p, content);
}

static int openai_read_message(struct conv *c, yyjson_val *m, size_t at)
{
    struct slice role = json_slice(yyjson_obj_get(m, "role"));
    yyjson_val *content = yyjson_obj_get(m, "content");

    if (slice_eq(role, SLICE("user"))) {
        return openai_read_content(c, conv_add_turn(c, CONV_USER, at), NULL, content);
    }
    if (slice_eq(role, SLICE("system")) || slice_eq(role, SLICE("developer"))) {
        return openai_read_content(c, conv_add_turn(c, CONV_SYSTEM, at), NULL, content);
    }
    if (slice_eq(role, SLICE("assistant"))) {
        return openai_read_assistant(c, conv_add_turn(c, CONV_ASSISTANT, at), m);
    }
    if (slice_eq(role, SLICE("tool"))) {
        return openai_read_result(c, at, m, "tool_call_id");
    }
    if (slice_eq(role, SLICE("function"))) {
        return openai_read_result(c, at, m, "name");
    }
    return conv_bad(c, "system, developer, user, assistant or tool", "messages[%zu].role", at);
}

int openai_read_messages(struct conv *c, yyjson_val *messages)
{
    yyjson_val *m;
    size_t i, n;
    int rv = 0;

    if (yyjson_arr_size(messages) == 0) {
        return conv_bad(c, "a list of at least one message", "messages");
    }
    yyjson_arr_foreach(messages, i, n, m)
    {
        rv = rv != 0 ? rv : openai_read_message(c, m, i);
    }
    return rv;
}

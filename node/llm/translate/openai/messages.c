/* Reads `messages` from a Chat Completions request. */
#include "node/llm/translate/openai/openai.h"

/* --- content parts --- */

/* Some clients put Anthropic-style prompt cache breakpoints in OpenAI requests. */
static void openai_read_breakpoint(struct conv_part *p, yyjson_val *part)
{
    yyjson_val *cache_control = yyjson_obj_get(part, "cache_control");

    p->cache_breakpoint = yyjson_is_obj(cache_control) ||
                          yyjson_is_obj(yyjson_obj_get(part, "prompt_cache_breakpoint"));
    p->cache_long = slice_eq(json_slice(yyjson_obj_get(cache_control, "ttl")), SLICE("1h"));
}

static int openai_read_file(struct conv *c, struct conv_part *p, yyjson_val *file)
{
    struct slice data = json_slice(yyjson_obj_get(file, "file_data"));

    p->name = json_slice(yyjson_obj_get(file, "filename"));
    if (yyjson_is_str(yyjson_obj_get(file, "file_id"))) {
        return conv_refuse_part(
            c, p,
            "a file_id works only with the provider that stores the file; send the file inline");
    }
    if (!conv_read_url(p, data)) { /* Treat it as bare base64. */
        p->url = SLICE("");
        p->data = data;
        p->mime = SLICE("application/pdf");
    }
    return data.n > 0 ? 0
                      : conv_invalid(c, "an object with file_data", "messages[%u].content[%u].file",
                                     p->turn_at, p->at);
}

static int openai_read_image(struct conv *c, struct conv_part *p, yyjson_val *image)
{
    struct slice url = json_slice(yyjson_is_str(image) ? image : yyjson_obj_get(image, "url"));

    p->detail = json_slice(yyjson_obj_get(image, "detail"));
    if (!conv_read_url(p, url)) {
        return conv_invalid(c,
                            "an https: URL or a base64-encoded image (data:image/png;base64,...)",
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
                         : conv_invalid(c, "an object with data and format",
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
        openai_read_breakpoint(p, part);
        if (row->read != NULL) {
            return row->read(c, p, value);
        }
        p->text = json_slice(value);
        return yyjson_is_str(value) ? 0
                                    : conv_invalid(c, "a string", "messages[%u].content[%zu].%s",
                                                   t->at, at, row->value);
    }
    return conv_invalid(c, "text, image_url, file, input_audio or refusal",
                        "messages[%u].content[%zu].type", t->at, at);
}

/* Reads a string or a list of parts. */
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
        return conv_invalid(c, "a string or a list of parts", "messages[%u].content", t->at);
    }
    yyjson_arr_foreach(content, i, n, part)
    {
        rv = rv != 0 ? rv : openai_read_part(c, t, within, part, i);
    }
    return rv;
}

/* --- assistant messages --- */

/* Reads the signed reasoning that the client received in an earlier response. */
static bool openai_read_details(struct conv *c, struct conv_turn *t, yyjson_val *details)
{
    yyjson_val *one;
    size_t i, n;

    yyjson_arr_foreach(details, i, n, one)
    {
        struct slice type = json_slice(yyjson_obj_get(one, "type"));
        struct conv_part *p = conv_add(c, t, CONV_THINKING);
        p->redacted = slice_eq(type, SLICE("reasoning.encrypted"));
        p->text = json_slice(
            yyjson_obj_get(one, slice_eq(type, SLICE("reasoning.summary")) ? "summary" : "text"));
        p->signature = json_slice(yyjson_obj_get(one, p->redacted ? "data" : "signature"));
        p->vendor = openai_vendor_of(json_slice(yyjson_obj_get(one, "format")));
    }
    return yyjson_arr_size(details) > 0;
}

/* Some SDKs keep Anthropic's thinking blocks unchanged in `thinking_blocks`. */
static bool openai_read_blocks(struct conv *c, struct conv_turn *t, yyjson_val *blocks)
{
    yyjson_val *one;
    size_t i, n;

    yyjson_arr_foreach(blocks, i, n, one)
    {
        struct conv_part *p = conv_add(c, t, CONV_THINKING);
        yyjson_val *data = yyjson_obj_get(one, "data");
        p->redacted = yyjson_is_str(data);
        p->text = json_slice(yyjson_obj_get(one, "thinking"));
        p->signature = json_slice(p->redacted ? data : yyjson_obj_get(one, "signature"));
        p->vendor = CONV_VENDOR_ANTHROPIC;
    }
    return yyjson_arr_size(blocks) > 0;
}

static void openai_read_reasoning(struct conv *c, struct conv_turn *t, yyjson_val *m)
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

/* An empty string means no arguments. Anything else must be a JSON object. */
static int openai_read_args(struct conv *c, struct conv_part *p, struct slice args, size_t at)
{
    yyjson_doc *doc = NULL;
    bool ok;

    p->args = slice_trim(args).n > 0 ? args : SLICE("{}");
    ok = json_parse(p->args, &doc, NULL) == 0 && yyjson_is_obj(yyjson_doc_get_root(doc));
    yyjson_doc_free(doc);
    return ok ? 0
              : conv_invalid(c, "a JSON object as a string",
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
    p->signature = json_slice(yyjson_obj_get(google, "thought_signature"));
    p->vendor = p->signature.n > 0 ? CONV_VENDOR_GOOGLE : CONV_VENDOR_NONE;
    if (p->id.n == 0 || p->tool.n == 0) {
        return conv_invalid(c, "an object with id and function.name",
                            "messages[%u].tool_calls[%zu]", t->at, at);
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

    openai_read_reasoning(c, t, m);
    if (yyjson_is_obj(yyjson_obj_get(m, "audio"))) {
        return conv_refuse(c, "audio",
                           "an audio ID works only with the provider that generated the audio");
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
        /* A legacy function call has no ID. */
        p->id = slice_str(arena_printf(c->arena, "call_%u", t->at));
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

    openai_read_breakpoint(p, m);
    p->id = json_slice(yyjson_obj_get(m, id));
    if (c->called != NULL && strcmp(id, "name") == 0 && slice_eq(p->id, c->called->tool)) {
        p->id = c->called->id;
    }
    if (p->id.n == 0) {
        return conv_invalid(c, "the ID of the corresponding tool call", "messages[%zu].%s", at, id);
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
    return conv_invalid(c, "system, developer, user, assistant or tool", "messages[%zu].role", at);
}

int openai_read_messages(struct conv *c, yyjson_val *messages)
{
    yyjson_val *m;
    size_t i, n;
    int rv = 0;

    if (yyjson_arr_size(messages) == 0) {
        return conv_invalid(c, "a list of at least one message", "messages");
    }
    yyjson_arr_foreach(messages, i, n, m)
    {
        rv = rv != 0 ? rv : openai_read_message(c, m, i);
    }
    return rv;
}

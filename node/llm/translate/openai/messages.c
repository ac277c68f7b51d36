/* Reads `messages` from a Chat Completions request. */
#include "base/check.h"
#include "node/llm/translate/core/take.h"
#include "node/llm/translate/openai/openai.h"

/* --- content parts --- */

void openai_read_detail(struct conv *c, struct conv_part *p, yyjson_val *obj)
{
    if (!take_word(c, obj, "detail", "auto")) {
        p->detail = take_str(c, obj, "detail");
    }
}

bool openai_read_file_data(struct conv *c, struct conv_part *p, yyjson_val *file)
{
    struct slice data = take_str(c, file, "file_data");

    return conv_read_url(p, data) || conv_read_base64_file(p, data);
}

bool openai_read_audio_data(struct conv *c, struct conv_part *p, yyjson_val *audio)
{
    struct slice format = take_str(c, audio, "format");

    p->data = take_str(c, audio, "data");
    p->mime = format.n == 0 ? SLICE("audio/wav")
              : slice_eq(format, SLICE("mp3"))
                  ? SLICE("audio/mpeg")
                  : slice_str(arena_join(c->arena, SLICE("audio/"), format));
    return p->data.n > 0;
}

static int openai_read_file(struct conv *c, struct conv_part *p, yyjson_val *file)
{
    p->name = take_str(c, file, "filename");
    if (take_str(c, file, "file_id").n > 0) {
        return settings_refuse_file_id(c, p);
    }
    return openai_read_file_data(c, p, file)
               ? 0
               : conv_invalid(c, "an object with file_data", "messages[%u].content[%u].file",
                              p->turn_at, p->at);
}

static int openai_read_image(struct conv *c, struct conv_part *p, yyjson_val *image)
{
    struct slice url =
        yyjson_is_str(image) ? json_slice(take_value(c, image)) : take_str(c, image, "url");

    openai_read_detail(c, p, image);
    if (!conv_read_url(p, url)) {
        return conv_invalid(c,
                            "an https: URL or a base64-encoded image (data:image/png;base64,...)",
                            "messages[%u].content[%u].image_url", p->turn_at, p->at);
    }
    return conv_check_image(c, p);
}

static int openai_read_audio(struct conv *c, struct conv_part *p, yyjson_val *audio)
{
    return openai_read_audio_data(c, p, audio)
               ? 0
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

/* Mistral keeps reasoning in the content, as a list of texts. */
static int openai_read_thinking(struct conv *c, struct conv_turn *t, yyjson_val *part)
{
    yyjson_val *one;
    size_t i, n;

    (void)take_bool(c, part, "closed", true);
    yyjson_arr_foreach(take_peek(c, part, "thinking"), i, n, one)
    {
        (void)take_word(c, one, "type", "text");
        (void)take_text(c, conv_add(c, t, CONV_THINKING), take_peek(c, one, "text"));
    }
    return 0;
}

/* This is Mistral's form of a file. */
static int openai_read_document(struct conv *c, struct conv_part *p, yyjson_val *part, size_t at)
{
    p->at = (unsigned)at;
    p->name = take_str(c, part, "document_name");
    return conv_read_url(p, take_str(c, part, "document_url"))
               ? 0
               : conv_invalid(c, "an https: or data: URL", "messages[%u].content[%zu].document_url",
                              p->turn_at, at);
}

static int openai_read_video(struct conv *c, struct conv_part *p, yyjson_val *video, size_t at)
{
    const struct slice url =
        yyjson_is_str(video) ? json_slice(take_value(c, video)) : take_str(c, video, "url");

    c->video = arena_printf(c->arena, "messages[%u].content[%zu].type", p->turn_at, at);
    p->at = (unsigned)at;
    p->mime = SLICE("video/mp4"); /* A data URL has its own type. */
    return conv_read_url(p, url)
               ? 0
               : conv_refuse_always(c, c->video, "a video needs an https: or data: URL");
}

static int openai_read_part(struct conv *c, struct conv_turn *t, struct conv_part *within,
                            yyjson_val *part, size_t at)
{
    struct slice type = take_str(c, part, "type");

    for (size_t i = 0; i < sizeof openai_parts / sizeof openai_parts[0]; i++) {
        const struct openai_part *row = &openai_parts[i];
        struct conv_part *p;
        yyjson_val *value;
        if (!slice_eq(type, slice_str(row->type))) {
            continue;
        }
        p = within != NULL ? conv_add_within(c, within, row->kind) : conv_add(c, t, row->kind);
        p->at = (unsigned)at;
        settings_cache(c, part, &p->cache_breakpoint, &p->cache_long);
        value = take_peek(c, part, row->value);
        if (row->read != NULL) {
            return row->read(c, p, value);
        }
        return take_text(c, p, value) ? 0
                                      : conv_invalid(c, "a string", "messages[%u].content[%zu].%s",
                                                     t->at, at, row->value);
    }
    if (t->role == CONV_ASSISTANT && slice_eq(type, SLICE("thinking")) &&
        yyjson_is_arr(take_peek(c, part, "thinking"))) {
        return openai_read_thinking(c, t, part);
    }
    if (slice_eq(type, SLICE("document_url"))) {
        return openai_read_document(
            c, within != NULL ? conv_add_within(c, within, CONV_FILE) : conv_add(c, t, CONV_FILE),
            part, at);
    }
    if (slice_eq(type, SLICE("video_url")) && c->origin == NULL && within == NULL) {
        return openai_read_video(c, conv_add(c, t, CONV_FILE), take_peek(c, part, "video_url"), at);
    }
    if (slice_ends(type, SLICE("_url"))) { /* Another target may take `audio_url` and the like. */
        return conv_refuse_always(
            c, arena_printf(c->arena, "messages[%u].content[%zu].type", t->at, at),
            "parts of this type are not translated");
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
        (void)take_text(c, p, content);
        return 0;
    }
    if (!yyjson_is_arr(content)) {
        return conv_invalid(c, "a string or a list of parts", "messages[%u].content", t->at);
    }
    yyjson_arr_foreach(content, i, n, part)
    {
        struct conv_part ***last = within != NULL ? &within->last : &t->last, **end = *last;
        rv =
            rv != 0 ? rv : origin_part(c, last, end, part, openai_read_part(c, t, within, part, i));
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
        struct conv_part *p = conv_add(c, t, CONV_THINKING);
        bool summary = take_word(c, one, "type", "reasoning.summary");
        p->redacted = take_word(c, one, "type", "reasoning.encrypted");
        (void)take_word(c, one, "type", "reasoning.text");
        (void)take_any(c, one, "index"); /* The order of the list says the same. */
        p->id = take_str(c, one, "id");
        (void)take_text(c, p, take_peek(c, one, summary ? "summary" : "text"));
        p->signature = take_str(c, one, p->redacted ? "data" : "signature");
        p->issuer = take_str(c, one, "format");
        p->vendor = reasoning_format_vendor(p->issuer);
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
        p->redacted = yyjson_is_str(take_peek(c, one, "data"));
        (void)take_word(c, one, "type", p->redacted ? "redacted_thinking" : "thinking");
        (void)take_text(c, p, take_peek(c, one, "thinking"));
        p->signature = take_str(c, one, p->redacted ? "data" : "signature");
        p->vendor = CONV_VENDOR_ANTHROPIC;
    }
    return yyjson_arr_size(blocks) > 0;
}

/* Clients keep the same reasoning in up to four members. The most complete one is used. */
static void openai_read_reasoning(struct conv *c, struct conv_turn *t, yyjson_val *m)
{
    static const char *const names[] = {"reasoning_content", "reasoning"};
    bool found = openai_read_details(c, t, take_peek(c, m, "reasoning_details"));

    if (found) {
        (void)take_list(c, m, "thinking_blocks");
    }
    found = found || openai_read_blocks(c, t, take_peek(c, m, "thinking_blocks"));
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        if (take_str(c, m, names[i]).n > 0 && !found) {
            found = take_text(c, conv_add(c, t, CONV_THINKING), take_peek(c, m, names[i]));
        }
    }
}

struct slice openai_read_args(struct conv *c, yyjson_val *call)
{
    yyjson_val *v = take_any(c, call, "arguments");
    struct slice text = v == NULL || yyjson_is_str(v) ? json_slice(v) : conv_json(c, v);
    yyjson_doc *doc = NULL;
    bool ok;
    struct jsonw w;
    struct buf b;

    if (slice_trim(text).n == 0 || slice_eq(text, SLICE("null"))) {
        return SLICE("{}");
    }
    ok = json_parse_raw_numbers(text, &doc, NULL) == 0 && yyjson_is_obj(yyjson_doc_get_root(doc));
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

static int openai_read_call(struct conv *c, struct conv_turn *t, yyjson_val *call, size_t at)
{
    yyjson_val *custom = take_peek(c, call, "custom");
    yyjson_val *body = custom != NULL ? custom : take_peek(c, call, "function");
    yyjson_val *google = take_peek(c, take_peek(c, call, "extra_content"), "google");
    struct conv_part *p = conv_add(c, t, CONV_CALL);

    p->at = (unsigned)at;
    if (c->origin != NULL) {
        origin_set(c, p, call);
    }
    (void)take_word(c, call, "type", custom != NULL ? "custom" : "function");
    (void)take_any(c, call, "index"); /* Clients that assemble a stream keep it. */
    settings_cache(c, call, &p->cache_breakpoint, &p->cache_long);
    p->id = take_str(c, call, "id");
    p->tool = take_str(c, body, "name");
    p->signature = take_str(c, google, "thought_signature");
    p->vendor = p->signature.n > 0 ? CONV_VENDOR_GOOGLE : CONV_VENDOR_NONE;
    if (p->id.n == 0 || p->tool.n == 0) {
        return conv_invalid(c, "an object with id and function.name",
                            "messages[%u].tool_calls[%zu]", t->at, at);
    }
    if (custom != NULL) {
        p->custom = true;
        p->args = take_str(c, body, "input");
        return 0;
    }
    p->args = openai_read_args(c, body);
    return 0;
}

static int openai_read_assistant(struct conv *c, struct conv_turn *t, yyjson_val *m)
{
    yyjson_val *content = take_peek(c, m, "content"), *calls = take_peek(c, m, "tool_calls");
    yyjson_val *old = take_peek(c, m, "function_call"), *call, *image;
    size_t i, n;
    int rv = 0;

    openai_read_reasoning(c, t, m);
    if (take_object(c, m, "audio") != NULL && c->origin == NULL) {
        rv = conv_refuse(c, "audio",
                         "an audio ID works only with the provider that generated the audio");
    }
    if (content != NULL && rv == 0) {
        rv = openai_read_content(c, t, NULL, content);
    }
    if (take_str(c, m, "refusal").n > 0) {
        (void)take_text(c, conv_add(c, t, CONV_REFUSAL), take_peek(c, m, "refusal"));
    }
    /* These are generated images, which the next turn may ask to edit. */
    yyjson_arr_foreach(take_peek(c, m, "images"), i, n, image)
    {
        (void)take_any(c, image, "index");
        rv = rv != 0 ? rv : openai_read_part(c, t, NULL, image, i);
    }
    yyjson_arr_foreach(calls, i, n, call)
    {
        rv = rv != 0 ? rv : openai_read_call(c, t, call, i);
    }
    if (c->origin != NULL) {
        /* These members stay where they are, and so the message must too. */
        if (old != NULL || take_peek(c, m, "audio") != NULL || take_flag(c, m, "prefix")) {
            origin_carry_part(c, conv_add(c, t, CONV_TEXT), NULL);
        }
    } else if (yyjson_is_obj(old) && rv == 0) {
        struct conv_part *p = conv_add(c, t, CONV_CALL);
        /* A legacy function call has no ID. */
        p->id = slice_str(arena_printf(c->arena, "call_%u", t->at));
        p->tool = take_str(c, old, "name");
        c->called = p;
        p->args = openai_read_args(c, old);
    }
    return rv;
}

static int openai_read_result(struct conv *c, size_t at, yyjson_val *m, const char *id)
{
    struct conv_turn *t = conv_add_turn(c, CONV_USER, at);
    struct conv_part *p = conv_add(c, t, CONV_RESULT);
    yyjson_val *content = take_peek(c, m, "content");

    settings_cache(c, m, &p->cache_breakpoint, &p->cache_long);
    (void)take_str(c, m, "name"); /* It repeats the name in the call. */
    p->id = take_str(c, m, id);
    if (c->called != NULL && strcmp(id, "name") == 0 && slice_eq(p->id, c->called->tool)) {
        p->id = c->called->id;
    }
    if (p->id.n == 0) {
        return conv_invalid(c, "the ID of the corresponding tool call", "messages[%zu].%s", at, id);
    }
    return content == NULL ? 0 : openai_read_content(c, t, p, content);
}

static int openai_read_turn(struct conv *c, enum conv_role role, size_t at, yyjson_val *m)
{
    struct conv_turn *t = conv_add_turn(c, role, at);
    int rv = role == CONV_ASSISTANT ? openai_read_assistant(c, t, m)
                                    : openai_read_content(c, t, NULL, take_peek(c, m, "content"));

    t->name = take_str(c, m, "name");
    if (t->parts != NULL) { /* A breakpoint on the message follows its last part. */
        struct conv_part *last = CONTAINER_OF(t->last, struct conv_part, next);
        settings_cache(c, m, &last->cache_breakpoint, &last->cache_long);
    }
    return rv;
}

static int openai_read_message(struct conv *c, yyjson_val *m, size_t at)
{
    struct slice role = take_str(c, m, "role");

    if (slice_eq(role, SLICE("user"))) {
        return openai_read_turn(c, CONV_USER, at, m);
    }
    if (slice_eq(role, SLICE("system")) || slice_eq(role, SLICE("developer"))) {
        yyjson_val *update = take_peek(c, m, "configuration_update"); /* It is OpenRouter's. */
        const int rv = settings_late_effort(c, take_peek(c, update, "reasoning"), at,
                                            "configuration_update.reasoning");
        return rv != 0 ? rv : openai_read_turn(c, CONV_SYSTEM, at, m);
    }
    if (slice_eq(role, SLICE("assistant"))) {
        return openai_read_turn(c, CONV_ASSISTANT, at, m);
    }
    if (slice_eq(role, SLICE("tool"))) {
        return openai_read_result(c, at, m, "tool_call_id");
    }
    if (slice_eq(role, SLICE("function")) && c->origin == NULL) {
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
        struct conv_turn **end = c->last;
        rv = rv != 0 ? rv : origin_message(c, end, m, openai_read_message(c, m, i));
    }
    return rv;
}

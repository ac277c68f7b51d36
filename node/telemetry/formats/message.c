#include "node/telemetry/formats/message.h"

#include "base/check.h"

#define MESSAGE_WORD_BYTES 64
#define MESSAGE_FLAT_MAX   256 /* The parts and the tool calls of a flattened message. */

struct slice message_plain(struct body v, struct arena *a)
{
    if (!body_is_given(v)) {
        return SLICE("");
    }
    return body_type(v) == BODY_STRING ? body_string(v, a) : body_text(v, BODY_WHOLE, a);
}

static struct slice message_text_of(struct body v, const char *paths, struct arena *a)
{
    return message_plain(dialog_member(v, paths), a);
}

static bool message_is_among(struct slice word, const char *words)
{
    for (struct slice rest = slice_str(words); rest.n > 0;) {
        if (slice_ieq(word, scan_word(&rest))) {
            return true;
        }
    }
    return false;
}

static void message_add(struct message *m, struct message_part part, struct arena *a)
{
    struct message_part *p;

    if (part.type == DIALOG_TEXT && part.text.n == 0) {
        return;
    }
    p = arena_dup(a, &part, sizeof part);
    *(m->last != NULL ? &m->last->next : &m->first) = p;
    m->last = p;
}

static void message_add_text(struct message *m, struct slice text, struct arena *a)
{
    message_add(m, (struct message_part){.type = DIALOG_TEXT, .text = text}, a);
}

/* --- tool calls and their results --- */

/* A result is text, any JSON, or a list of text parts. */
static struct slice message_result_text(struct body v, struct arena *a)
{
    const struct body value = body_get(v, "value");
    struct body_iter it;
    struct slice text;
    struct buf out;

    if (body_is_given(value) && body_is_given(body_get(v, "type"))) { /* The Vercel AI SDK. */
        v = value;
    }
    if (body_type(v) != BODY_ARRAY || body_type(body_get(v, "0.text")) != BODY_STRING) {
        return message_plain(v, a);
    }
    buf_init(&out, body_size(v));
    for (body_iter_init(&it, v); body_next(&it);) {
        const struct slice one = body_string(body_get(it.value, "text"), a);

        buf_add_str(&out, out.n > 0 && one.n > 0 ? "\n" : "");
        buf_add_slice(&out, one);
    }
    text = arena_slice(a, buf_slice(&out));
    buf_deinit(&out);
    return text;
}

static void message_add_step(struct message *m, enum dialog_kind kind, struct body v,
                             struct arena *a)
{
    const struct dialog_part p = {.kind = kind, .fields = v};
    struct message_part step = {.type = kind, .id = message_plain(dialog_id(&p), a)};

    step.name = message_plain(dialog_name(&p), a);
    step.text = (kind == DIALOG_CALL ? message_plain : message_result_text)(dialog_content(&p), a);
    message_add(m, step, a);
}

/* --- parts --- */

/* Returns "" unless @v is an image with a URL or with its bytes. */
static struct slice message_image_url(struct body v, struct slice type, struct arena *a)
{
    const struct body inner =
        dialog_member(v, "source inlineData inline_data fileData file_data image_url");
    const struct body holder = body_type(inner) == BODY_OBJECT ? inner : v;
    const struct slice media =
        message_text_of(holder, "media_type mime_type mimeType mediaType", a);
    struct slice data;

    if (!message_is_among(type, "image image_url input_image") &&
        !slice_starts(media, SLICE("image/")) &&
        !body_is(body_get(v, "modality"), SLICE("image"))) {
        return SLICE("");
    }
    data = body_string(
        dialog_member(holder, "url uri fileUri file_uri image_url image data base64 content"), a);
    if (data.n == 0 || slice_find(data, ':') < data.n) { /* Base64 has no colon. */
        return data;
    }
    return media.n == 0 ? SLICE("")
                        : slice_str(arena_printf(a, "data:%.*s;base64,%.*s", SLICE_FMT(media),
                                                 SLICE_FMT(data)));
}

static void message_add_media(struct message *m, struct body v, struct slice type, struct arena *a)
{
    struct message_part part = {.type = DIALOG_IMAGE, .text = message_image_url(v, type, a)};

    if (part.text.n == 0) {
        part = (struct message_part){.type = DIALOG_OTHER,
                                     .name = type.n > 0 ? type : SLICE("file"),
                                     .text = message_plain(v, a)};
    }
    message_add(m, part, a);
}

static void message_add_part(struct message *m, struct body v, struct arena *a)
{
    const struct dialog_part p = dialog_part_of(v);

    if (body_type(v) != BODY_OBJECT) {
        message_add_text(m, message_plain(v, a), a);
    } else if (p.kind == DIALOG_TEXT) {
        message_add_text(m, message_plain(dialog_content(&p), a), a);
    } else if ((p.kind == DIALOG_CALL || p.kind == DIALOG_RESULT) && !p.is_builtin) {
        message_add_step(m, p.kind, p.fields, a);
    } else if (p.kind != DIALOG_REASONING && p.kind != DIALOG_MARK) {
        message_add_media(m, v, body_string(body_get(v, "type"), a), a);
    }
}

/* Content that was a string of JSON may have been stored as that JSON. */
static bool message_is_part(struct body v)
{
    return body_is_given(dialog_member(
        v, "type text functionCall function_call functionResponse function_response inlineData "
           "inline_data fileData file_data toolUse toolResult reasoningContent image document "
           "thinking"));
}

void message_add_content(struct message *m, struct body content, struct arena *a)
{
    const struct body first = body_get(content, "0");
    struct body_iter it;

    if (body_type(content) == BODY_OBJECT && body_is_given(body_get(content, "parts"))) {
        content = body_get(content, "parts");
    } else if (body_type(content) != BODY_ARRAY ||
               (body_type(first) > BODY_NULL && body_type(first) != BODY_STRING &&
                !message_is_part(first))) {
        message_add_text(m, message_plain(content, a), a);
        return;
    }
    for (body_iter_init(&it, content); body_next(&it);) {
        message_add_part(m, it.value, a);
    }
}

/* --- members such as "tool_calls.0.name", from OpenInference and OpenLLMetry --- */

static struct message_part *message_flat_part(struct message *m, struct message_part **parts,
                                              struct slice *key, struct arena *a)
{
    struct slice no;
    uint64_t index;

    if (scan_token(key, '.', SLICE_U64_BYTES, &no) != 0 ||
        scan_u64(no, MESSAGE_FLAT_MAX - 1, &index) != 0) {
        return NULL;
    }
    if (parts[index] == NULL) {
        message_add(m, (struct message_part){.type = DIALOG_CALL}, a);
        parts[index] = m->last;
    }
    return parts[index];
}

static void message_add_flat(struct message *m, struct body v, struct arena *a)
{
    struct message_part *calls[MESSAGE_FLAT_MAX] = {NULL};
    struct body_iter it;

    for (body_iter_init(&it, v); body_next(&it);) {
        struct slice key = it.key, list = SLICE("");
        struct message_part *call = NULL;

        (void)scan_token(&key, '.', MESSAGE_WORD_BYTES, &list);
        if (slice_eq(list, SLICE("tool_calls"))) {
            call = message_flat_part(m, calls, &key, a);
        } else if (slice_eq(list, SLICE("contents")) && slice_ends(key, SLICE(".text"))) {
            message_add_text(m, message_plain(it.value, a), a);
        } else if (slice_eq(list, SLICE("contents")) && slice_ends(key, SLICE(".image.url"))) {
            message_add(
                m, (struct message_part){.type = DIALOG_IMAGE, .text = body_string(it.value, a)},
                a);
        }
        if (call != NULL && slice_ends(key, SLICE("arguments"))) {
            call->text = message_plain(it.value, a);
        } else if (call != NULL && slice_ends(key, SLICE("name"))) {
            call->name = message_plain(it.value, a);
        } else if (call != NULL && slice_ends(key, SLICE("id"))) {
            call->id = message_plain(it.value, a);
        }
    }
}

/* --- messages --- */

/* Frameworks have more names than the APIs, and spell them in either case. */
static const char *const message_roles[] = {
    [DIALOG_USER] = "user human HumanMessage HumanMessageChunk",
    [DIALOG_SYSTEM] = "system developer SystemMessage",
    [DIALOG_ASSISTANT] = "assistant ai model chatbot AIMessage AIMessageChunk",
    [DIALOG_TOOL] = "tool function ToolMessage FunctionMessage"};

static bool message_role_of(struct body name, enum dialog_role *ret)
{
    char space[MESSAGE_WORD_BYTES];
    const struct slice word = body_string_in(name, space, sizeof space);

    for (size_t i = 1; i < ARRAY_LEN(message_roles); i <<= 1) {
        if (message_is_among(word, message_roles[i])) {
            *ret = (enum dialog_role)i;
            return true;
        }
    }
    return false;
}

enum message_shape { SHAPE_NONE, SHAPE_FIELDS, SHAPE_PAIR, SHAPE_ITEM };

/* An item of the Responses API is a single part. */
static enum message_shape message_item_shape(struct body type, enum dialog_role *ret_role)
{
    char space[MESSAGE_WORD_BYTES];
    const struct slice word = body_string_in(type, space, sizeof space);

    *ret_role = slice_ends(word, SLICE("_output")) ? DIALOG_TOOL : DIALOG_ASSISTANT;
    return slice_ends(word, SLICE("_call")) || slice_ends(word, SLICE("_call_output")) ||
                   message_is_among(word, "reasoning tool-call item_reference")
               ? SHAPE_ITEM
               : SHAPE_NONE;
}

/* Finds the role, and moves @v to the object that has the content. */
static enum message_shape message_shape(struct body *v, enum dialog_role *ret_role)
{
    const struct body role = body_get(*v, "role");
    struct body type, inner;

    *ret_role = DIALOG_USER;
    if (body_type(*v) == BODY_ARRAY) { /* LangChain's ["user", "text"]. */
        return message_role_of(body_get(*v, "0"), ret_role) && body_count(*v) == 2 ? SHAPE_PAIR
                                                                                   : SHAPE_NONE;
    }
    if (body_type(role) == BODY_STRING) {
        const bool is_known = message_role_of(role, ret_role);

        inner = body_get(*v, "message"); /* The event gen_ai.choice. */
        *v = body_type(inner) == BODY_OBJECT ? inner : *v;
        return is_known || body_is_given(dialog_member(*v, "content parts")) ? SHAPE_FIELDS
                                                                             : SHAPE_NONE;
    }
    type = body_get(*v, "type");
    inner = dialog_member(*v, "kwargs data");
    if (body_is(type, SLICE("constructor"))) {
        type = dialog_member(*v, "id.3 id.2");
    }
    if (message_role_of(type, ret_role)) {
        *v = body_type(inner) == BODY_OBJECT ? inner : *v;
        return body_is_given(dialog_member(*v, "content tool_calls")) ? SHAPE_FIELDS : SHAPE_NONE;
    }
    if (message_is_part(body_get(*v, "parts.0")) || /* Gemini's role is optional. */
        (!body_is_given(type) && body_is_given(body_get(*v, "content.0.text")))) {
        return SHAPE_FIELDS;
    }
    return body_is_given(dialog_member(*v, "call_id toolCallId id"))
               ? message_item_shape(type, ret_role)
               : SHAPE_NONE;
}

bool message_is_one(struct body v)
{
    enum dialog_role role;

    return message_shape(&v, &role) != SHAPE_NONE;
}

static bool message_has(const struct message *m, enum dialog_kind type)
{
    const struct message_part *p = m->first;

    while (p != NULL && p->type != type) {
        p = p->next;
    }
    return p != NULL;
}

/* LangChain lists a call in `tool_calls` even if the content has it too. */
static void message_add_calls(struct message *m, struct body v, struct arena *a)
{
    const struct body single = body_get(v, "function_call");
    struct body_iter it;

    if (message_has(m, DIALOG_CALL)) {
        return;
    }
    for (body_iter_init(&it, dialog_member(v, "tool_calls additional_kwargs.tool_calls"));
         body_next(&it);) {
        message_add_step(m, DIALOG_CALL, it.value, a);
    }
    if (body_type(single) == BODY_OBJECT) {
        message_add_step(m, DIALOG_CALL, single, a);
    }
}

static void message_add_fields(struct message *m, struct body v, struct arena *a)
{
    const struct body content = dialog_member(v, "content parts blocks refusal audio.transcript");

    message_add_content(m, content, a);
    message_add_flat(m, v, a);
    if (m->role == DIALOG_ASSISTANT) {
        message_add_calls(m, v, a);
    }
    if (m->role != DIALOG_TOOL || message_has(m, DIALOG_RESULT)) {
        return;
    }
    if (!body_is_given(body_get(v, "content")) && m->first != NULL) {
        m->first->type = DIALOG_RESULT;
        m->first->id = message_text_of(v, "tool_call_id id", a);
        return;
    }
    m->first = m->last = NULL;
    message_add_step(m, DIALOG_RESULT, v, a);
}

bool message_read(struct body v, struct arena *a, struct message *ret)
{
    enum dialog_role role;
    const enum message_shape shape = message_shape(&v, &role);

    *ret = (struct message){.role = role};
    if (shape == SHAPE_FIELDS) {
        message_add_fields(ret, v, a);
    } else if (shape == SHAPE_PAIR) {
        message_add_content(ret, body_get(v, "1"), a);
    } else if (shape == SHAPE_ITEM) {
        message_add_part(ret, v, a);
    }
    return shape != SHAPE_NONE;
}

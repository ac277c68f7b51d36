/* Reads `input` from a Responses request. Each item becomes a turn, and fitting merges
 * them. */
#include "node/llm/dialect/items.h"
#include "base/check.h"
#include "node/llm/translate/core/take.h"
#include "node/llm/translate/openai/openai.h"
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
    const char *member = p->kind == CONV_REFUSAL ? "refusal" : "text";

    return take_text(c, p, take_peek(c, part, member))
               ? 0
               : responses_bad_part(c, p, "a string", member);
}

/* Only Google's interactions have this member. */
static enum conv_resolution responses_read_resolution(struct conv *c, yyjson_val *part)
{
    static const char *const names[] = {
        [CONV_RESOLUTION_LOW] = "low", "medium", "high", "ultra_high"};

    for (enum conv_resolution r = CONV_RESOLUTION_LOW; r < ARRAY_LEN(names); r++) {
        if (take_word(c, part, "resolution", names[r])) {
            return r;
        }
    }
    return CONV_RESOLUTION_UNSET;
}

static int responses_read_image(struct conv *c, struct conv_part *p, yyjson_val *part)
{
    openai_read_detail(c, p, part);
    p->resolution = responses_read_resolution(c, part);
    p->mime = take_str(c, part, "mime_type");
    if (take_str(c, part, "file_id").n > 0) {
        return settings_refuse_file_id(c, p);
    }
    if (!conv_read_url(p, take_str(c, part, "image_url"))) {
        return responses_bad_part(
            c, p, "an https: URL or a base64-encoded image (data:image/png;base64,...)",
            "image_url");
    }
    return conv_check_image(c, p);
}

static int responses_read_file(struct conv *c, struct conv_part *p, yyjson_val *part)
{
    struct slice url = take_str(c, part, "file_url");

    p->name = take_str(c, part, "filename");
    p->mime = take_str(c, part, "mime_type"); /* Google's interactions give it with a URL. */
    p->resolution = responses_read_resolution(c, part);
    (void)take_word(c, part, "detail", "auto");
    if (take_str(c, part, "file_id").n > 0) {
        return settings_refuse_file_id(c, p);
    }
    if (url.n > 0) {
        return conv_read_url(p, url) ? 0 : responses_bad_part(c, p, "a URL (https:)", "file_url");
    }
    return openai_read_file_data(c, p, part)
               ? 0
               : responses_bad_part(c, p, "the file in base64", "file_data");
}

static int responses_read_audio(struct conv *c, struct conv_part *p, yyjson_val *part)
{
    yyjson_val *audio = take_peek(c, part, "input_audio");
    struct slice mime;

    if (audio != NULL) { /* This is the form of Chat Completions. */
        return openai_read_audio_data(c, p, audio)
                   ? 0
                   : responses_bad_part(c, p, "an object with data and format", "input_audio");
    }
    if (take_str(c, part, "file_id").n > 0) {
        return settings_refuse_file_id(c, p);
    }
    if (!conv_read_url(p, take_str(c, part, "audio_url")) || p->data.n == 0) {
        return responses_bad_part(c, p, "base64-encoded audio (data:audio/wav;base64,...)",
                                  "audio_url");
    }
    mime = take_str(c, take_peek(c, part, "format"), "type");
    p->mime = mime.n > 0 ? mime : p->mime;
    /* Other APIs have no field for the sample rate. */
    return slice_eq(p->mime, SLICE("audio/pcm"))
               ? settings_refuse_part(c, p, "it does not accept raw PCM audio; send a WAV file")
               : 0;
}

static int responses_read_video(struct conv *c, struct conv_part *p, yyjson_val *part)
{
    (void)take_value(c, part);
    return settings_refuse_part(c, p, "only OpenAI models can read a video reference");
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
    {"input_video_reference", CONV_FILE, responses_read_video},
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
    struct slice type = take_str(c, part, "type");

    for (size_t i = 0; i < sizeof responses_parts / sizeof responses_parts[0]; i++) {
        const struct responses_part *row = &responses_parts[i];
        if (slice_eq(type, slice_str(row->type))) {
            struct conv_part *p = responses_add(c, t, within, row->kind);
            p->at = (unsigned)at;
            settings_cache(c, part, &p->cache_breakpoint, &p->cache_long);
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
        (void)take_text(c, responses_add(c, t, within, CONV_TEXT), content);
        return 0;
    }
    if (!yyjson_is_arr(content)) {
        return conv_invalid(c, "a string or a list of parts", "input[%u].%s", t->at,
                            within != NULL ? "output" : "content");
    }
    yyjson_arr_foreach(content, i, n, part)
    {
        struct conv_part ***last = within != NULL ? &within->last : &t->last, **end = *last;
        rv = rv != 0 ? rv
                     : origin_part(c, last, end, part, responses_read_part(c, t, within, part, i));
    }
    return rv;
}

/* --- items --- */

static void responses_read_phase(struct conv *c, struct conv_turn *t, yyjson_val *item)
{
    const enum conv_phase phase = responses_phase_of(json_slice(take_peek(c, item, "phase")));

    if (phase != CONV_PHASE_NONE) {
        (void)take_str(c, item, "phase");
        for (struct conv_part *p = t->parts; p != NULL; p = p->next) {
            p->phase = phase;
        }
    }
}

static int responses_read_message(struct conv *c, yyjson_val *item, size_t at)
{
    static const struct {
        const char *name;
        enum conv_role role;
    } rows[] = {{"user", CONV_USER},
                {"assistant", CONV_ASSISTANT},
                {"system", CONV_SYSTEM},
                {"developer", CONV_SYSTEM}};
    struct slice role = take_str(c, item, "role");

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if (slice_eq(role, slice_str(rows[i].name))) {
            struct conv_turn *t = conv_add_turn(c, rows[i].role, at);
            const int rv = responses_read_content(c, t, NULL, take_peek(c, item, "content"));
            if (t->role == CONV_ASSISTANT) {
                responses_read_phase(c, t, item);
            }
            return rv;
        }
    }
    return conv_invalid(c, "user, assistant, system or developer", "input[%zu].role", at);
}

/* Codex passes on what another of its agents has written. */
static int responses_read_agent_message(struct conv *c, yyjson_val *item, size_t at)
{
    yyjson_val *content = take_peek(c, item, "content"), *part;
    size_t i, n;

    yyjson_arr_foreach(content, i, n, part)
    {
        if (take_peek(c, part, "encrypted_content") != NULL) {
            (void)take_value(c, item);
            return conv_refuse(c, arena_printf(c->arena, "input[%zu]", at),
                               "only OpenAI models can read an encrypted agent message");
        }
    }
    return responses_read_content(c, conv_add_turn(c, CONV_USER, at), NULL, content);
}

static int responses_read_call(struct conv *c, yyjson_val *item, size_t at)
{
    struct conv_part *p = conv_add(c, conv_add_turn(c, CONV_ASSISTANT, at), CONV_CALL);

    p->custom = slice_eq(take_str(c, item, "type"), SLICE("custom_tool_call"));
    p->id = take_str(c, item, "call_id");
    p->tool = responses_tool_name(c, take_str(c, item, "namespace"), take_str(c, item, "name"));
    p->args = p->custom ? take_str(c, item, "input") : openai_read_args(c, item);
    return p->id.n > 0 && p->tool.n > 0
               ? 0
               : conv_invalid(c, "an object with call_id and name", "input[%zu]", at);
}

static int responses_read_result(struct conv *c, yyjson_val *item, size_t at)
{
    struct conv_turn *t = conv_add_turn(c, CONV_USER, at);
    struct conv_part *p = conv_add(c, t, CONV_RESULT);

    p->id = take_str(c, item, "call_id");
    if (p->id.n == 0) { /* It answers no call, so fitting makes it the user's content. */
        p->id = SLICE("quorate_no_call");
    }
    (void)take_str(c, item, "name");
    (void)take_str(c, item, "namespace");
    return responses_read_content(c, t, p, take_peek(c, item, "output"));
}

/* Joins the texts of a reasoning item's `summary`, or of its `content` if there is no summary. */
static struct slice responses_reasoning(struct conv *c, yyjson_val *item)
{
    yyjson_val *summary = take_peek(c, item, "summary"), *part;
    yyjson_val *list = yyjson_arr_size(summary) > 0 ? summary : take_peek(c, item, "content");
    struct slice text;
    struct buf b;
    size_t i, n;

    buf_init(&b, ITEM_TEXT_MAX);
    yyjson_arr_foreach(list, i, n, part)
    {
        (void)take_word(c, part, "type", list == summary ? "summary_text" : "reasoning_text");
        buf_add_str(&b, i > 0 ? "\n\n" : "");
        buf_add_slice(&b, take_str(c, part, "text"));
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
    struct slice signature = take_str(c, item, "encrypted_content");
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

    (void)take_value(c, item);
    (void)snprintf(name, sizeof name, "input[%zu]", at);
    return conv_refuse(c, name,
                       "an item_reference works only with the account that stores the item; send "
                       "whole items (store: false)");
}

/* An image that a model has made. Without its data, the item is a reference. */
static int responses_read_made_image(struct conv *c, yyjson_val *item, size_t at)
{
    struct slice data = take_str(c, item, "result");
    struct conv_part *p;

    if (data.n == 0) {
        return responses_read_reference(c, item, at);
    }
    p = conv_add(c, conv_add_turn(c, CONV_ASSISTANT, at), CONV_IMAGE);
    p->data = data;
    return conv_check_image(c, p);
}

static int responses_skip_item(struct conv *c, yyjson_val *item, size_t at)
{
    (void)take_value(c, item);
    conv_ignore(c, arena_printf(c->arena, "input[%zu]", at));
    return 0;
}

static int responses_read_time(struct conv *c, yyjson_val *item, size_t at)
{
    struct slice time = take_str(c, item, "current_time");

    time = time.n > 0 ? time : take_str(c, item, "output");
    (void)take_str(c, item, "call_id");
    if (time.n == 0) {
        return conv_invalid(c, "an item with the time", "input[%zu]", at);
    }
    /* Few models take instructions within the history, and none between a call and its result. */
    conv_add(c, conv_add_turn(c, CONV_USER, at), CONV_TEXT)->text =
        slice_str(arena_printf(c->arena, "The current time is %.*s.", SLICE_FMT(time)));
    return 0;
}

/* Other APIs have one set of settings, so the latest update becomes the request's. */
static int responses_read_update(struct conv *c, yyjson_val *item, size_t at)
{
    yyjson_val *format = take_peek(c, take_peek(c, item, "text"), "format");
    const int rv = settings_late_effort(c, take_peek(c, item, "reasoning"), at, "reasoning");

    if (format != NULL) {
        (void)take_value(c, c->late_format);
        c->late_format = format;
    }
    return rv != 0 ? rv : responses_read_tool_update(c, take_peek(c, item, "tools"), at);
}

int responses_refuse_item(struct conv *c, yyjson_val *item, size_t at)
{
    char name[48];

    (void)take_value(c, item);
    (void)snprintf(name, sizeof name, "input[%zu]", at);
    return conv_refuse(c, name, "only OpenAI models support this item type");
}

/* Messages and references need no type. */
static enum items_kind responses_kind_of(struct conv *c, yyjson_val *item, struct slice type)
{
    return type.n > 0                                ? items_kind_of(type)
           : take_peek(c, item, "role") != NULL      ? ITEMS_MESSAGE
           : yyjson_is_str(take_peek(c, item, "id")) ? ITEMS_REFERENCE
                                                     : ITEMS_UNKNOWN;
}

static int responses_read_item(struct conv *c, yyjson_val *item, size_t at)
{
    const struct slice type = take_str(c, item, "type");
    const enum items_kind kind = responses_kind_of(c, item, type);

    /* These describe how the item was produced. The model does not read them. */
    (void)take_str(c, item, "id");
    (void)take_word(c, item, "status", "completed");
    (void)take_word(c, take_peek(c, item, "caller"), "type", "direct");
    switch (kind) {
    case ITEMS_MESSAGE:
        return slice_eq(type, SLICE("agent_message")) ? responses_read_agent_message(c, item, at)
                                                      : responses_read_message(c, item, at);
    case ITEMS_REASONING:
        return slice_eq(type, SLICE("reasoning")) ? responses_read_reasoning(c, item, at)
                                                  : responses_refuse_item(c, item, at);
    case ITEMS_CALL:
        return responses_read_call(c, item, at);
    case ITEMS_RESULT:
        return responses_read_result(c, item, at);
    case ITEMS_BUILT_IN_CALL:
    case ITEMS_BUILT_IN_RESULT:
        return responses_read_client_item(c, item, at, kind == ITEMS_BUILT_IN_RESULT);
    case ITEMS_TOOL_SEARCH:
        return responses_read_search_call(c, item, at);
    case ITEMS_FOUND_TOOLS:
        return responses_read_search_output(c, item, at);
    case ITEMS_TOOLS:
        return responses_read_additional_tools(c, item, at);
    case ITEMS_SETTINGS:
        return responses_read_update(c, item, at);
    case ITEMS_TIME:
        return responses_read_time(c, item, at);
    case ITEMS_RECORD:
    case ITEMS_LISTING:
        return responses_skip_item(c, item, at);
    case ITEMS_IMAGE:
        return responses_read_made_image(c, item, at);
    case ITEMS_REFERENCE:
        return responses_read_reference(c, item, at);
    case ITEMS_UNKNOWN:
    case ITEMS_CONTENT:
    case ITEMS_HOSTED:
    case ITEMS_COMPACTION:
        break;
    }
    return type.n > 0
               ? responses_refuse_item(c, item, at)
               : conv_invalid(c, "an item with a type, or a message with a role", "input[%zu]", at);
}

/* A repair reads only the items that a rule can change. */
static void responses_read_own_item(struct conv *c, yyjson_val *item, size_t at)
{
    const struct slice type = take_str(c, item, "type");
    const enum items_kind kind = responses_kind_of(c, item, type);
    const bool is_result =
        slice_ends(type, SLICE("_output")) || slice_ends(type, SLICE("_response"));
    const bool declares_tools =
        origin_repairs(c, FIT_TOOL_TYPES) &&
        (kind == ITEMS_TOOL_SEARCH || kind == ITEMS_FOUND_TOOLS || kind == ITEMS_TOOLS);
    struct conv_turn **end = c->last;

    if ((kind == ITEMS_MESSAGE && !slice_eq(type, SLICE("agent_message"))) || declares_tools ||
        kind == ITEMS_CALL || kind == ITEMS_RESULT || kind == ITEMS_REASONING) {
        const int rv = responses_read_item(c, item, at);
        if (rv != 0 || !declares_tools) { /* Otherwise it is written anew, for a function. */
            (void)origin_message(c, end, item, rv);
        }
        return;
    }
    c->origin->has_references |= type.n == 0 || kind == ITEMS_REFERENCE;
    c->origin->has_own_calls |= take_peek(c, item, "tools") != NULL;
    if (take_str(c, item, "call_id").n > 0) {
        c->origin->open_calls += is_result ? -1 : 1;
    }
    origin_carry_message(c, item, is_result);
}

int responses_read_input(struct conv *c, yyjson_val *input)
{
    yyjson_val *item;
    size_t i, n;
    int rv = 0;

    c->turns_name = "input";
    if (yyjson_is_str(input)) {
        (void)take_text(c, conv_add(c, conv_add_turn(c, CONV_USER, 0), CONV_TEXT), input);
        return 0;
    }
    if (yyjson_arr_size(input) == 0) {
        return conv_invalid(c, "a string or a list of at least one item", "input");
    }
    yyjson_arr_foreach(input, i, n, item)
    {
        if (c->origin != NULL) {
            responses_read_own_item(c, item, i);
        } else if (rv == 0) {
            rv = responses_read_item(c, item, i);
        }
    }
    return rv;
}

int responses_read_instructions(struct conv *c, yyjson_val *instructions)
{
    struct conv_part *p = conv_add(c, conv_add_turn(c, CONV_SYSTEM, 0), CONV_TEXT);

    return take_text(c, p, instructions) ? 0 : conv_invalid(c, "a string", "instructions");
}

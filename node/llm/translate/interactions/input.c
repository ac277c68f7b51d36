/* Converts the `input` of an interaction to Responses items. It is a text, a piece of content, or a
 * list of content and steps. */
#include "base/crypto.h"
#include "node/llm/dialect/items.h"
#include "node/llm/translate/interactions/interactions_i.h"

static const char *input_field(struct conv *c, size_t at)
{
    return arena_printf(c->arena, "input[%zu]", at);
}

static bool input_is(yyjson_val *v, const char *type)
{
    return yyjson_equals_str(yyjson_obj_get(v, "type"), type);
}

/* --- content --- */

static void input_write_text(struct jsonw *w, const char *type, struct slice text)
{
    jsonw_obj(w);
    jsonw_kstr(w, "type", type);
    jsonw_kslice(w, "text", text);
    jsonw_obj_end(w);
}

static const struct input_media {
    const char *type, *default_mime;
    const char *part, *data_key, *url_key; /* Its form in the Responses API. */
} input_media[] = {{"image", "image/jpeg", "input_image", "image_url", "image_url"},
                   {"document", "application/pdf", "input_file", "file_data", "file_url"},
                   {"audio", "audio/wav", "input_file", NULL, "file_url"},
                   {"video", "video/mp4", "input_file", "file_data", "file_url"}};

static const struct input_media *input_media_of(yyjson_val *v)
{
    for (size_t i = 0; i < ARRAY_LEN(input_media); i++) {
        if (input_is(v, input_media[i].type)) {
            return &input_media[i];
        }
    }
    return NULL;
}

static bool input_is_content(yyjson_val *v)
{
    return input_is(v, "text") || input_media_of(v) != NULL;
}

static void input_write_audio(struct jsonw *w, struct slice mime, struct slice data)
{
    const size_t slash = slice_find(mime, '/');
    const struct slice format =
        slash < mime.n ? slice_of(mime.p + slash + 1, mime.n - slash - 1) : mime;

    jsonw_kstr(w, "type", "input_audio");
    jsonw_kobj(w, "input_audio");
    jsonw_kslice(w, "data", data);
    jsonw_kslice(w, "format", slice_eq(format, SLICE("mpeg")) ? SLICE("mp3") : format);
    jsonw_obj_end(w);
}

static int input_read_media(struct conv *c, const struct input_media *m, yyjson_val *v, size_t at)
{
    struct jsonw *w = interactions_writer(c);
    const struct slice data = take_str(c, v, "data"), given = take_str(c, v, "mime_type");
    const struct slice uri = data.n == 0 ? take_str(c, v, "uri") : SLICE("");
    const struct slice mime = given.n > 0 ? given : slice_str(m->default_mime);

    if (data.n == 0 && uri.n == 0) {
        return conv_invalid(c, "media with data or a uri", "input[%zu]", at);
    }
    jsonw_obj(w);
    if (take_str(c, v, "resolution").n > 0) {
        jsonw_kslice(w, "resolution", take_str(c, v, "resolution"));
    }
    if (data.n == 0) {
        jsonw_kstr(w, "type", m->part);
        jsonw_kslice(w, m->url_key, uri);
        if (given.n > 0 || !input_is(v, "image")) {
            jsonw_kslice(w, "mime_type", mime);
        }
    } else if (m->data_key == NULL) {
        input_write_audio(w, mime, data);
    } else {
        const struct slice head =
            slice_str(arena_printf(c->arena, "data:%.*s;base64,", SLICE_FMT(mime)));
        jsonw_kstr(w, "type", m->part);
        jsonw_kslice(w, m->data_key, slice_of(arena_join(c->arena, head, data), head.n + data.n));
    }
    jsonw_obj_end(w);
    return 0;
}

static int input_read_part(struct conv *c, yyjson_val *v, const char *text_type, size_t at)
{
    const struct input_media *media = input_media_of(v);
    yyjson_val *text = yyjson_is_str(v) ? take_value(c, v) : NULL;

    (void)take_str(c, v, "type");
    if (media != NULL) {
        return input_read_media(c, media, v, at);
    }
    if (input_is(v, "text")) {
        text = take_typed(c, v, "text", YYJSON_TYPE_STR);
        (void)take_list(c, v, "annotations"); /* No model reads its earlier citations. */
    }
    if (text == NULL) {
        return conv_invalid(c, "content of the type text, image, audio, video or document",
                            "input[%zu]", at);
    }
    input_write_text(interactions_writer(c), text_type, json_slice(text));
    return 0;
}

/* --- messages --- */

/* Consecutive content of one role is one message. */
struct input_list {
    struct conv *c;
    struct jsonw *w;
    const char *role; /* That of the open message, or NULL. */
    size_t at;
};

static void input_end_message(struct input_list *l)
{
    if (l->role != NULL) {
        jsonw_arr_end(l->w);
        jsonw_obj_end(l->w);
        l->role = NULL;
    }
}

static int input_read_one(struct input_list *l, yyjson_val *v);

static int input_add_content(struct input_list *l, const char *role, yyjson_val *v)
{
    const bool is_model = strcmp(role, "assistant") == 0;

    /* Google also accepts these steps as the content of a message. */
    if (is_model ? input_is(v, "function_call") || input_is(v, "thought")
                 : input_is(v, "function_result")) {
        return input_read_one(l, v);
    }
    if (is_model && input_is(v, "image") && yyjson_is_str(yyjson_obj_get(v, "data"))) {
        input_end_message(l);
        (void)take_str(l->c, v, "type");
        (void)take_str(l->c, v, "mime_type"); /* The translator tells it from the data. */
        jsonw_obj(l->w);
        jsonw_kstr(l->w, "type", "image_generation_call");
        jsonw_kslice(l->w, "result", take_str(l->c, v, "data"));
        jsonw_obj_end(l->w);
        return 0;
    }
    if (l->role == NULL) {
        l->role = role;
        jsonw_obj(l->w);
        jsonw_kstr(l->w, "role", role);
        jsonw_karr(l->w, "content");
    }
    return input_read_part(l->c, v, is_model ? "output_text" : "input_text", l->at);
}

static int input_read_message(struct input_list *l, const char *role, yyjson_val *step)
{
    yyjson_val *content = take_peek(l->c, step, "content"), *part;
    size_t i, n;
    int rv = content == NULL || yyjson_is_arr(content) ? 0 : input_add_content(l, role, content);

    yyjson_arr_foreach(content, i, n, part)
    {
        rv = rv != 0 ? rv : input_add_content(l, role, part);
    }
    input_end_message(l);
    return rv;
}

static int input_read_user(struct input_list *l, yyjson_val *step)
{
    return input_read_message(l, "user", step);
}

static int input_read_model(struct input_list *l, yyjson_val *step)
{
    return input_read_message(l, "assistant", step);
}

static int input_read_tool_changes(struct input_list *l, yyjson_val *added, yyjson_val *removed)
{
    const char *field = arena_printf(l->c->arena, "input[%zu].added_tools", l->at);
    yyjson_val *tool;
    size_t i, n;
    int rv = 0;

    jsonw_obj(l->w);
    jsonw_kstr(l->w, "type", "configuration_update");
    jsonw_kobj(l->w, "tools");
    jsonw_karr(l->w, "remove");
    CONV_FOREACH (removed, i, n, tool) {
        const struct slice name = take_str(l->c, take_value(l->c, tool), "name");
        if (take_word(l->c, tool, "type", "function") ||
            take_word(l->c, tool, "type", "google_search")) {
            jsonw_obj(l->w);
            jsonw_kstr(l->w, "type", name.n > 0 ? "function" : "web_search");
            if (name.n > 0) {
                jsonw_kslice(l->w, "name", name);
            }
            jsonw_obj_end(l->w);
        }
    }
    jsonw_arr_end(l->w);
    jsonw_karr(l->w, "add");
    CONV_FOREACH (added, i, n, tool) {
        jsonw_obj(l->w);
        jsonw_key(l->w, "definition");
        rv = interactions_read_tool(l->c, tool, field, i);
        if (rv != 0) {
            return rv;
        }
        jsonw_obj_end(l->w);
    }
    jsonw_arr_end(l->w);
    jsonw_obj_end(l->w);
    jsonw_obj_end(l->w);
    return 0;
}

static int input_read_system(struct input_list *l, yyjson_val *step)
{
    yyjson_val *added = take_peek(l->c, step, "added_tools");
    yyjson_val *removed = take_peek(l->c, step, "removed_tools");
    const int rv = conv_list_size(added) + conv_list_size(removed) > 0
                       ? input_read_tool_changes(l, added, removed)
                       : 0;

    return rv != 0 ? rv : input_read_message(l, "system", step);
}

/* --- other steps --- */

/* A signature from Google's own Interactions API is of no use at any API that the gateway calls. */
static struct slice input_signature(struct conv *c, struct slice text)
{
    const struct slice mark = SLICE(INTERACTIONS_SIGNATURE_MARK);
    struct slice signature = SLICE("");
    struct buf b;

    buf_init(&b, text.n + 4);
    if (base64_decode(text, &b) == 0 && slice_starts(buf_slice(&b), mark)) {
        signature = arena_slice(c->arena, slice_of(b.p + mark.n, b.n - mark.n));
    } else if (text.n > 0) {
        conv_ignore(c, "signed_reasoning");
    }
    buf_deinit(&b);
    return signature;
}

/* A client that stores a stream may keep each piece of a summary apart, but a signature covers the
 * text as the model wrote it. */
static int input_read_thought(struct input_list *l, yyjson_val *step)
{
    const struct slice signature = input_signature(l->c, take_str(l->c, step, "signature"));
    yyjson_val *part;
    struct buf text;
    size_t i, n;

    buf_init(&text, INT32_MAX);
    yyjson_arr_foreach(take_peek(l->c, step, "summary"), i, n, part)
    {
        if (take_word(l->c, part, "type", "text")) {
            buf_add_slice(&text, take_str(l->c, part, "text"));
        }
    }
    jsonw_obj(l->w);
    jsonw_kstr(l->w, "type", "reasoning");
    jsonw_karr(l->w, "summary");
    if (text.n > 0) {
        input_write_text(l->w, "summary_text", buf_slice(&text));
    }
    jsonw_arr_end(l->w);
    if (signature.n > 0) {
        jsonw_kslice(l->w, "encrypted_content", signature);
    }
    jsonw_obj_end(l->w);
    buf_deinit(&text);
    return 0;
}

static int input_read_call(struct input_list *l, yyjson_val *step)
{
    struct conv *c = l->c;
    const struct slice id = take_str(c, step, "id"), name = take_str(c, step, "name");
    yyjson_val *arguments = take_any(c, step, "arguments");

    if (id.n == 0 || name.n == 0 || (arguments != NULL && !yyjson_is_obj(arguments))) {
        return conv_invalid(c, "a call with an id, a name and an object of arguments", "input[%zu]",
                            l->at);
    }
    jsonw_obj(l->w);
    jsonw_kstr(l->w, "type", "function_call");
    jsonw_kslice(l->w, "call_id", id);
    jsonw_kslice(l->w, "name", name);
    jsonw_kslice(l->w, "arguments", arguments != NULL ? conv_json(c, arguments) : SLICE("{}"));
    jsonw_obj_end(l->w);
    return 0;
}

/* The Responses API cannot mark a result as a failure, so it gets the form that Gemini reads. */
static struct slice input_result_text(struct conv *c, yyjson_val *result, bool failed)
{
    struct jsonw_object error;

    if (failed) {
        conv_write(jsonw_begin(&error), "error", result);
        return jsonw_finish(&error, c->arena);
    }
    return yyjson_is_str(result) ? json_slice(result) : conv_json(c, result);
}

static int input_read_result(struct input_list *l, yyjson_val *step)
{
    struct conv *c = l->c;
    const struct slice id = take_str(c, step, "call_id");
    const bool failed = take_flag(c, step, "is_error");
    yyjson_val *result = take_peek(c, step, "result"), *part;
    size_t i, n;
    int rv = 0;

    (void)take_str(c, step, "name"); /* The call has it. */
    if (id.n == 0 || result == NULL) {
        return conv_invalid(c, "a step with a call_id and a result", "input[%zu]", l->at);
    }
    jsonw_obj(l->w);
    jsonw_kstr(l->w, "type", "function_call_output");
    jsonw_kslice(l->w, "call_id", id);
    if (input_is_content(yyjson_arr_get_first(result))) {
        jsonw_karr(l->w, "output");
        if (failed) {
            input_write_text(l->w, "input_text", SLICE("Error"));
        }
        yyjson_arr_foreach(result, i, n, part)
        {
            rv = rv != 0 ? rv : input_read_part(c, part, "input_text", l->at);
        }
        jsonw_arr_end(l->w);
    } else {
        jsonw_kslice(l->w, "output", input_result_text(c, take_value(c, result), failed));
    }
    jsonw_obj_end(l->w);
    return rv;
}

/* The model's next message contains what the search has found. */
static int input_skip_search(struct input_list *l, yyjson_val *step)
{
    (void)take_value(l->c, step);
    conv_ignore(l->c, input_field(l->c, l->at));
    return 0;
}

static const struct input_step {
    const char *type;
    int (*read)(struct input_list *l, yyjson_val *step);
} input_steps[] = {
    {"user_input", input_read_user},     {"model_output", input_read_model},
    {"system_input", input_read_system}, {"thought", input_read_thought},
    {"function_call", input_read_call},  {"function_result", input_read_result},
};

static int input_read_one(struct input_list *l, yyjson_val *v)
{
    struct conv *c = l->c;

    if (yyjson_is_str(v) || input_is_content(v)) {
        return input_add_content(l, "user", v);
    }
    input_end_message(l);
    for (size_t i = 0; i < ARRAY_LEN(input_steps); i++) {
        if (take_word(c, v, "type", input_steps[i].type)) {
            return input_steps[i].read(l, v);
        }
    }
    if (items_kind_of(take_str(c, v, "type")) == ITEMS_RECORD) {
        return input_skip_search(l, v);
    }
    if (take_str(c, v, "type").n == 0) {
        return conv_invalid(c, "a step or a piece of content, with a type", "input[%zu]", l->at);
    }
    return interactions_refuse(c, input_field(c, l->at),
                               "steps of this type are unknown or belong to a hosted tool, "
                               "and " INTERACTIONS_HOSTED);
}

int interactions_read_input(struct conv *c, yyjson_val *input)
{
    struct input_list l = {.c = c, .w = interactions_writer(c)};
    yyjson_val *one;
    size_t n;
    int rv = 0;

    if (input == NULL || (yyjson_is_arr(input) && yyjson_arr_size(input) == 0)) {
        return conv_invalid(c, "a string, a piece of content, or a list of at least one step",
                            "input");
    }
    jsonw_karr(l.w, "input");
    if (!yyjson_is_arr(input)) {
        rv = input_read_one(&l, input);
    }
    yyjson_arr_foreach(input, l.at, n, one)
    {
        rv = rv != 0 ? rv : input_read_one(&l, one);
    }
    input_end_message(&l);
    jsonw_arr_end(l.w);
    return rv;
}

/* Converts the request for an interaction to a Responses request. A member that no function takes
 * is reported as ignored. */
#include <ctype.h>

#include "node/llm/translate/interactions/interactions_i.h"

int interactions_refuse(struct conv *c, const char *field, const char *why)
{
    if (c->error.text[0] == 0) {
        c->unsupported = true;
        c->param = field;
        errmsg_set(&c->error, "`%s` is not supported in an interaction: %s.", field, why);
    }
    return Q_EINVAL;
}

#define REQUEST_AGENTS "Google's agents run only at Google; name a `model` instead"
#define REQUEST_WAITS  "the gateway runs no interaction in the background; use `stream` instead"
#define REQUEST_MEDIA  "only text and images are returned; use generateContent for other media"

static const struct request_refusal {
    const char *name, *why;
} request_refusals[] = {
    {"agent", REQUEST_AGENTS},
    {"agent_config", REQUEST_AGENTS},
    {"environment", REQUEST_AGENTS},
    {"background", REQUEST_WAITS},
    {"webhook_config", REQUEST_WAITS},
    {"cached_content", "the gateway does not serve cachedContents; send the content in `input`"},
    {"continuation_token", "the gateway issues none; use `previous_interaction_id` instead"},
};

/* Copies a member whose value the translator checks. */
static void request_copy(struct conv *c, yyjson_val *from, const char *name, const char *as)
{
    yyjson_val *v = take_any(c, from, name);

    if (v != NULL) {
        conv_write(interactions_writer(c), as, v);
    }
}

/* --- tools --- */

int interactions_read_tool(struct conv *c, yyjson_val *tool, const char *list, size_t at)
{
    struct jsonw *w = interactions_writer(c);
    yyjson_val *kind;
    size_t i, n;

    jsonw_obj(w);
    if (take_word(c, tool, "type", "function")) {
        jsonw_kstr(w, "type", "function");
        request_copy(c, tool, "name", "name");
        request_copy(c, tool, "description", "description");
        request_copy(c, tool, "parameters", "parameters");
    } else if (take_word(c, tool, "type", "google_search")) {
        jsonw_kstr(w, "type", "web_search");
        yyjson_arr_foreach(take_list(c, tool, "search_types"), i, n, kind)
        {
            if (!yyjson_equals_str(kind, "web_search")) {
                return interactions_refuse(c,
                                           arena_printf(c->arena, "%s[%zu].search_types", list, at),
                                           INTERACTIONS_HOSTED ", apart from web search");
            }
        }
    } else if (take_str(c, tool, "type").n > 0) {
        return interactions_refuse(c, arena_printf(c->arena, "%s[%zu]", list, at),
                                   INTERACTIONS_HOSTED ", apart from web search");
    } else {
        return conv_invalid(c, "function or google_search", "%s[%zu].type", list, at);
    }
    jsonw_obj_end(w);
    return 0;
}

static int request_read_tools(struct conv *c, yyjson_val *tools)
{
    yyjson_val *tool;
    size_t i, n;
    int rv = 0;

    if (!yyjson_is_arr(tools)) {
        return conv_invalid(c, "a list", "tools");
    }
    jsonw_karr(interactions_writer(c), "tools");
    yyjson_arr_foreach(tools, i, n, tool)
    {
        rv = rv != 0 ? rv : interactions_read_tool(c, tool, "tools", i);
    }
    jsonw_arr_end(interactions_writer(c));
    return rv;
}

static void request_write_function(struct jsonw *w, yyjson_val *name)
{
    jsonw_obj(w);
    jsonw_kstr(w, "type", "function");
    jsonw_kslice(w, "name", json_slice(name));
    jsonw_obj_end(w);
}

static int request_read_choice(struct conv *c, yyjson_val *choice)
{
    struct jsonw *w = interactions_writer(c);
    yyjson_val *allowed = take_peek(c, choice, "allowed_tools"), *name;
    yyjson_val *mode = yyjson_is_obj(choice) ? take_any(c, allowed, "mode") : take_value(c, choice);
    yyjson_val *names = take_list(c, allowed, "tools");
    const bool any = yyjson_equals_str(mode, "any"), none = yyjson_equals_str(mode, "none");
    const char *word = any ? "required" : "auto";
    size_t i, n;

    if (yyjson_equals_str(mode, "validated")) {
        conv_ignore(c, "generation_config.tool_choice");
    } else if (mode != NULL && !any && !none && !yyjson_equals_str(mode, "auto")) {
        return conv_invalid(c, "auto, any, none or validated", "generation_config.tool_choice");
    }
    jsonw_key(w, "tool_choice");
    if (none || yyjson_arr_size(names) == 0) {
        jsonw_str(w, none ? "none" : word);
    } else if (any && yyjson_arr_size(names) == 1) {
        request_write_function(w, yyjson_arr_get_first(names));
    } else {
        jsonw_obj(w);
        jsonw_kstr(w, "type", "allowed_tools");
        jsonw_kstr(w, "mode", word);
        jsonw_karr(w, "tools");
        yyjson_arr_foreach(names, i, n, name)
        {
            request_write_function(w, name);
        }
        jsonw_arr_end(w);
        jsonw_obj_end(w);
    }
    return 0;
}

/* --- generation_config --- */

/* Reasoning is returned exactly when it was asked for, because its signature may cover its text. */
static void request_read_thinking(struct conv *c, yyjson_val *config)
{
    struct jsonw *w = interactions_writer(c);
    const bool summaries = take_word(c, config, "thinking_summaries", "auto");

    if (take_peek(c, config, "thinking_level") != NULL) {
        jsonw_kobj(w, "reasoning");
        request_copy(c, config, "thinking_level", "effort");
        jsonw_obj_end(w);
    } else if (summaries) {
        jsonw_kraw(w, "thinking", SLICE("{\"type\":\"adaptive\"}"));
    } else {
        (void)take_word(c, config, "thinking_summaries", "none");
    }
}

static int request_read_config(struct conv *c, yyjson_val *config)
{
    static const char *const same[] = {"max_output_tokens", "temperature", "top_p", "seed",
                                       "stop_sequences"};
    static const char *const media[] = {"speech_config", "video_config"};
    yyjson_val *choice = take_peek(c, config, "tool_choice");

    if (!yyjson_is_obj(config)) {
        return conv_invalid(c, "an object", "generation_config");
    }
    for (size_t i = 0; i < ARRAY_LEN(media); i++) {
        if (take_peek(c, config, media[i]) != NULL) {
            return interactions_refuse(c, arena_printf(c->arena, "generation_config.%s", media[i]),
                                       REQUEST_MEDIA);
        }
    }
    for (size_t i = 0; i < ARRAY_LEN(same); i++) {
        request_copy(c, config, same[i], same[i]);
    }
    (void)take_bool(c, config, "stream_function_call_arguments", true);
    request_read_thinking(c, config);
    return choice != NULL ? request_read_choice(c, choice) : 0;
}

/* --- the form of the response --- */

/* Current and deprecated members both describe it. */
struct request_output {
    bool text, image, json;
    yyjson_val *schema, *image_config;
};

static int request_read_mime(struct conv *c, struct request_output *o, struct slice mime)
{
    o->json = o->json || slice_eq(mime, SLICE("application/json"));
    return mime.n == 0 || slice_eq(mime, SLICE("application/json")) ||
                   slice_eq(mime, SLICE("text/plain"))
               ? 0
               : interactions_refuse(c, "response_format", "text is either plain or JSON");
}

static int request_read_format(struct conv *c, struct request_output *o, yyjson_val *format)
{
    if (!yyjson_is_obj(format)) {
        return conv_invalid(c, "an object or a list of objects", "response_format");
    }
    if (take_word(c, format, "type", "audio") || take_word(c, format, "type", "video") ||
        take_word(c, format, "delivery", "uri")) {
        return interactions_refuse(c, "response_format",
                                   "only text and inline images are returned; use generateContent "
                                   "for other media");
    }
    if (take_word(c, format, "type", "image")) {
        (void)take_word(c, format, "delivery", "inline");
        o->image = true;
        o->image_config = format;
        return 0;
    }
    o->text = true;
    if (!take_word(c, format, "type", "text")) {
        o->schema = take_value(c, format); /* The SDKs also accept a bare schema. */
        return 0;
    }
    o->schema = take_object(c, format, "schema");
    return request_read_mime(c, o, take_str(c, format, "mime_type"));
}

static void request_write_output(struct conv *c, const struct request_output *o)
{
    struct jsonw *w = interactions_writer(c);

    if (o->schema != NULL || o->json) {
        jsonw_kobj(w, "text");
        jsonw_kobj(w, "format");
        jsonw_kstr(w, "type", o->schema != NULL ? "json_schema" : "json_object");
        if (o->schema != NULL) {
            conv_write(w, "schema", o->schema);
        }
        jsonw_obj_end(w);
        jsonw_obj_end(w);
    }
    if (o->image) {
        jsonw_kraw(w, "modalities", o->text ? SLICE("[\"text\",\"image\"]") : SLICE("[\"image\"]"));
    }
    if (take_peek(c, o->image_config, "aspect_ratio") != NULL ||
        take_peek(c, o->image_config, "image_size") != NULL) {
        jsonw_kobj(w, "image_config");
        request_copy(c, o->image_config, "aspect_ratio", "aspect_ratio");
        request_copy(c, o->image_config, "image_size", "image_size");
        jsonw_obj_end(w);
    }
}

static int request_read_output(struct conv *c, yyjson_val *request)
{
    yyjson_val *format = take_peek(c, request, "response_format"), *one;
    struct request_output o = {
        .image_config = take_peek(c, take_peek(c, request, "generation_config"), "image_config")};
    int rv = request_read_mime(c, &o, take_str(c, request, "response_mime_type"));
    size_t i, n;

    if (take_peek(c, o.image_config, "person_generation") != NULL ||
        take_peek(c, o.image_config, "prominent_people") != NULL) {
        return interactions_refuse(c, "generation_config.image_config",
                                   "only generateContent passes its safety settings on");
    }
    if (rv == 0 && format != NULL && !yyjson_is_arr(format)) {
        rv = request_read_format(c, &o, format);
    }
    yyjson_arr_foreach(format, i, n, one)
    {
        rv = rv != 0 ? rv : request_read_format(c, &o, one);
    }
    yyjson_arr_foreach(take_list(c, request, "response_modalities"), i, n, one)
    {
        if (slice_ieq(json_slice(one), SLICE("text"))) {
            o.text = true;
        } else if (slice_ieq(json_slice(one), SLICE("image"))) {
            o.image = true;
        } else {
            return interactions_refuse(c, "response_modalities", REQUEST_MEDIA);
        }
    }
    request_write_output(c, &o);
    return rv;
}

/* --- other members --- */

static void request_write_upper(struct conv *c, const char *key, struct slice prefix,
                                struct slice word)
{
    char *text = arena_join(c->arena, prefix, word);

    for (char *p = text; *p != 0; p++) {
        *p = (char)toupper((unsigned char)*p);
    }
    jsonw_kstr(interactions_writer(c), key, text);
}

/* The settings get the form that generateContent has. */
static int request_read_safety(struct conv *c, yyjson_val *list)
{
    struct jsonw *w = interactions_writer(c);
    yyjson_val *one;
    size_t i, n;

    jsonw_karr(w, "safety_settings");
    yyjson_arr_foreach(list, i, n, one)
    {
        const struct slice type = take_str(c, one, "type"), method = take_str(c, one, "method");
        const struct slice threshold = take_str(c, one, "threshold");
        if (type.n == 0 || threshold.n == 0) {
            return conv_invalid(c, "a setting with a type and a threshold", "safety_settings[%zu]",
                                i);
        }
        jsonw_obj(w);
        request_write_upper(c, "category", SLICE("HARM_CATEGORY_"), type);
        request_write_upper(c, "threshold", SLICE(""), threshold);
        if (method.n > 0) {
            request_write_upper(c, "method", SLICE(""), method);
        }
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
    return 0;
}

static int request_read_tier(struct conv *c, yyjson_val *tier)
{
    if (yyjson_equals_str(take_value(c, tier), "deferred")) {
        return interactions_refuse(c, "service_tier", REQUEST_WAITS);
    }
    if (yyjson_equals_str(tier, "standard")) {
        jsonw_kstr(interactions_writer(c), "service_tier", "default");
    } else {
        conv_write(interactions_writer(c), "service_tier", tier);
    }
    return 0;
}

static int request_read_previous(struct conv *c, yyjson_val *id)
{
    struct interactions_reader *r = CONTAINER_OF(c, struct interactions_reader, conv);

    if (!yyjson_is_str(take_value(c, id))) {
        return conv_invalid(c, "a string", "previous_interaction_id");
    }
    r->previous = json_slice(id);
    if (r->previous.n > 0) {
        jsonw_kslice(&r->w, "previous_response_id", r->previous);
    }
    return 0;
}

/* In the explicit mode, a request without marks writes nothing to the cache. */
static int request_read_cache(struct conv *c, yyjson_val *control)
{
    yyjson_val *mode = yyjson_is_obj(control) ? take_peek(c, control, "mode") : control;

    if (yyjson_equals_str(mode, "off")) {
        (void)take_value(c, mode);
        jsonw_kraw(interactions_writer(c), "prompt_cache_options",
                   SLICE("{\"mode\":\"explicit\"}"));
    }
    return 0;
}

static const struct take_member request_members[] = {
    {"previous_interaction_id", request_read_previous},
    {"tools", request_read_tools},
    {"generation_config", request_read_config},
    {"safety_settings", request_read_safety},
    {"service_tier", request_read_tier},
    {"cache_control", request_read_cache},
};

static int request_read(struct conv *c, yyjson_val *request)
{
    const struct slice prefix = SLICE("models/");
    struct slice model = take_str(c, request, "model");
    yyjson_val *store = take_peek(c, request, "store");

    if (!yyjson_is_obj(request)) {
        errmsg_set(&c->error, "The request body is not a JSON object.");
        return Q_EINVAL;
    }
    for (size_t i = 0; i < ARRAY_LEN(request_refusals); i++) {
        yyjson_val *v = take_any(c, request, request_refusals[i].name);
        if (v != NULL && !yyjson_is_false(v)) {
            return interactions_refuse(c, request_refusals[i].name, request_refusals[i].why);
        }
    }
    if (store != NULL && !yyjson_is_bool(store)) {
        return conv_invalid(c, "true or false", "store");
    }
    if (slice_starts(model, prefix)) {
        model = slice_of(model.p + prefix.n, model.n - prefix.n);
    }
    jsonw_kslice(interactions_writer(c), "model", model);
    request_copy(c, request, "stream", "stream");
    request_copy(c, request, "store", "store");
    request_copy(c, request, "labels", "metadata");
    request_copy(c, request, "system_instruction", "instructions");
    if (take_members(c, request, request_members, ARRAY_LEN(request_members)) != 0 ||
        request_read_output(c, request) != 0) {
        return Q_EINVAL;
    }
    return interactions_read_input(c, take_peek(c, request, "input"));
}

int interactions_read(struct arena *a, struct slice body, struct buf *out,
                      struct interactions_request *ret)
{
    struct interactions_reader r = {.previous = SLICE("")};
    struct conv *c = &r.conv;
    yyjson_doc *doc = NULL;
    struct arena scratch;
    int rv = Q_EINVAL;

    arena_init(&scratch, NULL);
    conv_init(c, &scratch);
    if (json_parse_raw_numbers(body, &doc, &c->error) != 0) {
        errmsg_wrap(&c->error, "The request body is not valid JSON");
    } else {
        jsonw_init_obj(&r.w, out);
        rv = take_request(c, yyjson_doc_get_root(doc), request_read);
    }
    if (rv == 0) {
        jsonw_obj_end(&r.w);
    }
    *ret = (struct interactions_request){
        .ignored = arena_strdup(a, slice_str(c->ignored)),
        .previous = arena_slice(a, r.previous),
        .param = c->param != NULL ? arena_strdup(a, slice_str(c->param)) : NULL,
        .unsupported = c->unsupported,
        .error = c->error};
    yyjson_doc_free(doc);
    arena_deinit(&scratch);
    return rv;
}

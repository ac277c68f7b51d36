#include "node/telemetry/formats/conversation_request.h"

#include "base/check.h"
#include "base/jsonw.h"
#include "node/telemetry/formats/span.h"

/* --- messages that need no conversion --- */

static bool request_is_one_of(struct body v, const char *words)
{
    for (struct slice rest = slice_str(words); rest.n > 0;) {
        if (body_is(v, scan_word(&rest))) {
            return true;
        }
    }
    return false;
}

static bool request_is_chat_message(struct body m)
{
    const struct body content = body_get(m, "content"), calls = body_get(m, "tool_calls");
    bool is = request_is_one_of(body_get(m, "role"), "system developer user assistant tool") &&
              (body_type(content) == BODY_STRING || body_type(content) == BODY_ARRAY ||
               (!body_is_given(content) && body_is_given(calls)));
    struct body_iter it;

    for (body_iter_init(&it, m); is && body_next(&it);) {
        is = request_is_one_of(it.name, "role content name tool_calls tool_call_id refusal "
                                        "cache_control annotations");
    }
    for (body_iter_init(&it, content); is && body_next(&it);) {
        is = request_is_one_of(body_get(it.value, "type"), "text image_url input_audio refusal") ||
             body_is_given(body_get(it.value, "file"));
    }
    for (body_iter_init(&it, calls); is && body_next(&it);) {
        is = body_type(body_get(it.value, "function.arguments")) == BODY_STRING;
    }
    return is;
}

static bool request_is_chat(struct body list)
{
    bool is = body_type(list) == BODY_ARRAY && body_count(list) > 0;
    struct body_iter it;

    for (body_iter_init(&it, list); is && body_next(&it);) {
        is = request_is_chat_message(it.value);
    }
    return is;
}

bool conversation_request_is_ready(struct slice input)
{
    const struct body root = body_of_text(input), messages = body_get(root, "messages");

    if (body_is_given(messages)) {
        return body_is_given(dialog_member(root, "model max_tokens"))
                   ? body_is_given(body_get(messages, "0.role"))
                   : request_is_chat(messages);
    }
    return body_is_given(body_get(root, "model")) && body_is_given(body_get(root, "input"));
}

/* --- messages --- */

struct request {
    struct jsonw *w;
    struct arena *arena;
    size_t n_calls, n_results; /* Gemini's have no ids, so they are matched by their order. */
};

static struct slice request_id(struct request *q, struct slice id, size_t *count)
{
    return id.n > 0 ? id : slice_str(arena_printf(q->arena, "call_%zu", (*count)++));
}

static bool request_is_content(const struct message_part *p)
{
    return p->type != DIALOG_CALL && p->type != DIALOG_RESULT;
}

static void request_write_part(struct request *q, const struct message_part *p)
{
    const struct body other = body_of_text(p->type == DIALOG_OTHER ? p->text : SLICE(""));

    if (body_is_given(dialog_member(other, "input_audio file")) &&
        span_is_json(p->text, YYJSON_TYPE_OBJ)) {
        jsonw_raw(q->w, p->text);
        return;
    }
    if (p->type == DIALOG_IMAGE) {
        dialog_write_image(q->w, p->text);
        return;
    }
    jsonw_obj(q->w);
    jsonw_kstr(q->w, "type", "text");
    if (p->type == DIALOG_OTHER) {
        jsonw_kstr(q->w, "text", arena_printf(q->arena, "[%.*s]", SLICE_FMT(p->name)));
    } else {
        jsonw_kslice(q->w, "text", p->text);
    }
    jsonw_obj_end(q->w);
}

static void request_write_result(struct request *q, const struct message_part *p)
{
    jsonw_obj(q->w);
    jsonw_kstr(q->w, "role", "tool");
    jsonw_kslice(q->w, "tool_call_id", request_id(q, p->id, &q->n_results));
    jsonw_kslice(q->w, "content", p->text);
    jsonw_obj_end(q->w);
}

#define REQUEST_EACH_PART(p, m, n)                                \
    for (const struct message *it_ = (m); it_ < (m) + (n); it_++) \
        for (const struct message_part *p = it_->first; p != NULL; p = p->next)

/* Writes @n messages of one role as one, after the tool results among their parts. */
static void request_write_turn(struct request *q, const struct message *m, size_t n)
{
    const struct message_part *content = NULL;
    size_t n_content = 0, n_calls = 0;

    REQUEST_EACH_PART(p, m, n)
    {
        if (p->type == DIALOG_RESULT) {
            request_write_result(q, p);
        }
        content = request_is_content(p) ? p : content;
        n_content += request_is_content(p);
        n_calls += p->type == DIALOG_CALL;
    }
    if (n_content + n_calls == 0) {
        return;
    }
    jsonw_obj(q->w);
    jsonw_kstr(q->w, "role", dialog_role_name(m->role == DIALOG_TOOL ? DIALOG_USER : m->role));
    if (n_content == 1 && content->type == DIALOG_TEXT) {
        jsonw_kslice(q->w, "content", content->text);
    } else if (n_content > 0) {
        jsonw_karr(q->w, "content");
        REQUEST_EACH_PART(p, m, n)
        {
            if (request_is_content(p)) {
                request_write_part(q, p);
            }
        }
        jsonw_arr_end(q->w);
    }
    if (n_calls > 0) {
        jsonw_karr(q->w, "tool_calls");
        REQUEST_EACH_PART(p, m, n)
        {
            if (p->type == DIALOG_CALL) {
                dialog_write_call(q->w, request_id(q, p->id, &q->n_calls), p->name,
                                  p->text.n > 0 ? p->text : SLICE("{}"));
            }
        }
        jsonw_arr_end(q->w);
    }
    jsonw_obj_end(q->w);
}

/* The Responses API has an item for each tool call, but their results must follow one message. */
static void request_write_messages(const struct conversation *c, struct jsonw *w, struct arena *a)
{
    const struct slice list = message_plain(c->list, a);
    struct request q = {.w = w, .arena = a};

    jsonw_key(w, "messages");
    if (body_count(c->list) == c->n && request_is_chat(c->list) &&
        span_is_json(list, YYJSON_TYPE_ARR)) {
        jsonw_raw(w, list);
        return;
    }
    jsonw_arr(w);
    for (size_t i = 0, n; i < c->n; i += n) {
        const struct message *m = &c->messages[i];

        n = 1;
        while (m->role == DIALOG_ASSISTANT && i + n < c->n && m[n].role == DIALOG_ASSISTANT) {
            n++;
        }
        request_write_turn(&q, m, n);
    }
    jsonw_arr_end(w);
}

/* --- parameters --- */

static const struct parameter {
    const char *name, *spellings;
    const char *attribute; /* After "gen_ai.request.". */
    yyjson_type type;
    const char *neutral; /* Some SDKs report a default that the call did not have. */
} request_parameters[] = {
    {"temperature", "temperature", "temperature", YYJSON_TYPE_RAW, ""},
    {"top_p", "top_p topP", "top_p", YYJSON_TYPE_RAW, "1"},
    {"max_tokens", "max_tokens max_completion_tokens max_output_tokens maxOutputTokens maxTokens",
     "max_tokens", YYJSON_TYPE_RAW, ""},
    {"frequency_penalty", "frequency_penalty", "frequency_penalty", YYJSON_TYPE_RAW, "0"},
    {"presence_penalty", "presence_penalty", "presence_penalty", YYJSON_TYPE_RAW, "0"},
    {"seed", "seed", "seed", YYJSON_TYPE_RAW, ""},
    {"stop", "stop stop_sequences stopSequences", "stop_sequences", YYJSON_TYPE_ARR, "[]"},
    {"reasoning_effort", "reasoning_effort", "reasoning_effort", YYJSON_TYPE_STR, ""},
    {"response_format", "response_format", "response_format", YYJSON_TYPE_OBJ, ""},
    {"tool_choice", "tool_choice", "tool_choice", YYJSON_TYPE_STR, ""},
    {"tool_choice", "tool_choice", "tool_choice", YYJSON_TYPE_OBJ, ""}};

/* Other APIs have these two in forms of their own. */
static bool request_takes(const struct conversation *c, const struct parameter *p, struct body v)
{
    if (strcmp(p->name, "tool_choice") == 0) {
        return c->tools.n > 0 && (request_is_one_of(v, "none required") ||
                                  body_is_given(body_get(v, "function.name")));
    }
    return strcmp(p->name, "response_format") != 0 ||
           request_is_one_of(body_get(v, "type"), "json_object json_schema");
}

static void request_write_parameters(const struct conversation *c, const struct row *r,
                                     struct jsonw *w, struct arena *a)
{
    const struct body meta = body_of_text(r->meta);
    const struct body places[] = {
        c->settings, dialog_member(c->settings, "generationConfig config inferenceConfig"),
        body_get(body_of_text(r->details), "parameters"),
        body_member(meta, SLICE("llm.invocation_parameters"))};

    for (size_t i = 0; i < ARRAY_LEN(request_parameters); i++) {
        const struct parameter *p = &request_parameters[i];
        struct body v = body_member(
            meta, slice_str(arena_join(a, SLICE("gen_ai.request."), slice_str(p->attribute))));
        struct slice json;

        for (size_t k = 0; k < ARRAY_LEN(places) && !body_is_given(v); k++) {
            v = dialog_member(places[k], p->spellings);
        }
        json = body_is_given(v) ? body_text(v, BODY_WHOLE, a) : SLICE("");
        if (span_is_json(json, p->type) && !slice_eq(json, slice_str(p->neutral)) &&
            request_takes(c, p, v)) {
            jsonw_kraw(w, p->name, json);
        }
    }
}

void conversation_request_write(const struct conversation *c, const struct row *r, struct jsonw *w,
                                struct arena *a)
{
    request_write_messages(c, w, a);
    if (c->tools.n > 0) {
        jsonw_kraw(w, "tools", jsonw_array_of(a, c->tools));
    }
    request_write_parameters(c, r, w, a);
}

struct slice conversation_request_of(const struct row *r, struct arena *a)
{
    struct conversation c;
    struct jsonw_object o;
    struct slice request;

    if ((r->kind != ROW_GENERATION && (r->kind != ROW_REQUEST || r->source.n == 0)) ||
        (body_is_given(body_get(body_of_text(r->input), "model")) &&
         conversation_request_is_ready(r->input)) ||
        !conversation_read_input(r, a, &c)) {
        return r->input;
    }
    conversation_request_write(&c, r, jsonw_begin(&o), a);
    request = jsonw_finish(&o, a);
    return body_count(body_of_text(request)) == 1 && request_is_chat(body_of_text(r->input))
               ? message_plain(body_get(body_of_text(request), "messages"), a)
               : request;
}

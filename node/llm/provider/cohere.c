#include "node/llm/provider/cohere.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/json.h"
#include "base/json_iter.h"
#include "base/limits.h"
#include "base/mem.h"

/* --- requests --- */

/* Removes and returns a member. A null value counts as absent. */
static yyjson_mut_val *cohere_remove(yyjson_mut_val *obj, const char *name)
{
    yyjson_mut_val *v = yyjson_mut_obj_remove_key(obj, name);

    return yyjson_mut_is_null(v) ? NULL : v;
}

static void cohere_put(yyjson_mut_doc *doc, yyjson_mut_val *obj, const char *name,
                       yyjson_mut_val *v)
{
    if (v != NULL) {
        (void)yyjson_mut_obj_put(obj, yyjson_mut_str(doc, name), v);
    }
}

/* Cohere calls the text that accompanies tool calls `tool_plan`. */
static void cohere_message(yyjson_mut_doc *doc, yyjson_mut_val *m)
{
    static const char *const unknown[] = {"name", "refusal", "annotations", "parsed", "audio"};
    yyjson_mut_val *calls = cohere_remove(m, "tool_calls"), *text = cohere_remove(m, "content");
    yyjson_mut_val *plan = cohere_remove(m, "reasoning_content");

    for (size_t i = 0; i < ARRAY_LEN(unknown); i++) {
        (void)cohere_remove(m, unknown[i]);
    }
    if (yyjson_mut_equals_str(yyjson_mut_obj_get(m, "role"), "developer")) {
        cohere_put(doc, m, "role", yyjson_mut_str(doc, "system"));
    }
    if (yyjson_mut_arr_size(calls) > 0) {
        plan = yyjson_mut_is_str(text) && yyjson_mut_get_len(text) > 0 ? text : plan;
        text = yyjson_mut_is_arr(text) ? text : NULL;
        cohere_put(doc, m, "tool_calls", calls);
        cohere_put(doc, m, "tool_plan", plan);
    }
    cohere_put(doc, m, "content", text);
}

/* Cohere cannot force a tool by name, so the other tools are removed. */
static void cohere_tools(yyjson_mut_doc *doc, yyjson_mut_val *root)
{
    yyjson_mut_val *choice = cohere_remove(root, "tool_choice"), *tool;
    yyjson_mut_val *name = yyjson_mut_obj_get(yyjson_mut_obj_get(choice, "function"), "name");
    yyjson_mut_arr_iter it = {0};
    bool is_strict = false;

    (void)yyjson_mut_arr_iter_init(yyjson_mut_obj_get(root, "tools"), &it);
    while ((tool = yyjson_mut_arr_iter_next(&it)) != NULL) {
        yyjson_mut_val *function = yyjson_mut_obj_get(tool, "function");
        if (name != NULL && !yyjson_mut_equals(name, yyjson_mut_obj_get(function, "name"))) {
            json_iter_remove(&it);
        } else if (yyjson_mut_is_true(cohere_remove(function, "strict"))) {
            is_strict = true;
        }
    }
    cohere_put(doc, root, "strict_tools", is_strict ? yyjson_mut_true(doc) : NULL);
    if (name != NULL || yyjson_mut_equals_str(choice, "required")) {
        choice = yyjson_mut_str(doc, "REQUIRED");
    } else if (yyjson_mut_equals_str(choice, "none")) {
        choice = yyjson_mut_str(doc, "NONE");
    }
    cohere_put(doc, root, "tool_choice", yyjson_mut_equals_str(choice, "auto") ? NULL : choice);
}

/* Numbers stay text, so that one beyond a double is written as it came. */
static double cohere_number(yyjson_mut_val *v)
{
    return yyjson_mut_is_raw(v) ? strtod(yyjson_mut_get_raw(v), NULL) : 0;
}

static void cohere_options(yyjson_mut_doc *doc, yyjson_mut_val *root)
{
    yyjson_mut_val *format = yyjson_mut_obj_get(root, "response_format");
    yyjson_mut_val *stop = cohere_remove(root, "stop"), *p = cohere_remove(root, "top_p");
    yyjson_mut_val *effort = cohere_remove(root, "reasoning_effort"), *n = cohere_remove(root, "n");

    if (yyjson_mut_equals_str(yyjson_mut_obj_get(format, "type"), "json_schema")) {
        cohere_put(doc, format, "type", yyjson_mut_str(doc, "json_object"));
        cohere_put(doc, format, "json_schema",
                   cohere_remove(cohere_remove(format, "json_schema"), "schema"));
    }
    if (yyjson_mut_is_str(stop)) {
        yyjson_mut_val *list = yyjson_mut_arr(doc);
        (void)yyjson_mut_arr_append(list, stop);
        stop = list;
    }
    if (effort != NULL) {
        yyjson_mut_val *thinking = yyjson_mut_obj(doc);
        (void)yyjson_mut_obj_add_str(
            doc, thinking, "type", yyjson_mut_equals_str(effort, "none") ? "disabled" : "enabled");
        cohere_put(doc, root, "thinking", thinking);
    }
    cohere_put(doc, root, "stop_sequences", stop);
    cohere_put(doc, root, "p", cohere_number(p) > 0.99 ? yyjson_mut_raw(doc, "0.99") : p);
    cohere_put(doc, root, "k", cohere_remove(root, "top_k"));
    cohere_put(doc, root, "n", cohere_number(n) > 1 ? n : NULL);
    cohere_put(doc, root, "max_tokens", cohere_remove(root, "max_completion_tokens"));
}

void cohere_request(struct slice openai, struct buf *out)
{
    static const char *const ignored[] = {"stream_options",
                                          "store",
                                          "user",
                                          "metadata",
                                          "service_tier",
                                          "parallel_tool_calls",
                                          "prompt_cache_key",
                                          "safety_identifier"};
    yyjson_mut_val *root, *message;
    yyjson_doc *read = NULL;
    yyjson_mut_doc *doc;
    size_t i, n;
    char *text;

    (void)json_parse_loose_raw(openai, &read);
    doc = yyjson_doc_mut_copy(read, NULL);
    root = yyjson_mut_doc_get_root(doc);
    for (i = 0; i < ARRAY_LEN(ignored); i++) {
        (void)cohere_remove(root, ignored[i]);
    }
    yyjson_mut_arr_foreach(yyjson_mut_obj_get(root, "messages"), i, n, message)
    {
        cohere_message(doc, message);
    }
    cohere_tools(doc, root);
    cohere_options(doc, root);
    text = yyjson_mut_write(doc, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &n);
    buf_add_slice(out, text != NULL ? slice_of(text, n) : SLICE("{}"));
    mem_free(text);
    yyjson_doc_free(read);
    yyjson_mut_doc_free(doc);
}

/* --- responses --- */

void cohere_init(struct cohere *c, bool stream, struct slice model, int64_t now_s)
{
    *c = (struct cohere){.stream = stream, .model = model, .created_s = now_s};
    sse_init(&c->events, SSE_EVENT_BYTES_MAX);
    buf_init_incoming(&c->whole, UPSTREAM_JSON_BYTES_MAX);
}

void cohere_deinit(struct cohere *c)
{
    sse_deinit(&c->events);
    buf_deinit(&c->whole);
}

static void cohere_copy(struct jsonw *w, const char *name, yyjson_val *from)
{
    if (yyjson_is_str(yyjson_obj_get(from, name))) {
        jsonw_kslice(w, name, json_slice(yyjson_obj_get(from, name)));
    }
}

static void cohere_call(struct jsonw *w, yyjson_val *call, yyjson_val *index)
{
    jsonw_obj(w);
    if (index != NULL) {
        jsonw_ku64(w, "index", yyjson_get_uint(index));
    }
    cohere_copy(w, "id", call);
    cohere_copy(w, "type", call);
    jsonw_key(w, "function");
    jsonw_obj(w);
    cohere_copy(w, "name", yyjson_obj_get(call, "function"));
    cohere_copy(w, "arguments", yyjson_obj_get(call, "function"));
    jsonw_obj_end(w);
    jsonw_obj_end(w);
}

/* @content is a list of parts, or a delta of one part. */
static void cohere_text(struct jsonw *w, const char *as, yyjson_val *first, yyjson_val *content,
                        const char *name)
{
    yyjson_val *part;
    struct buf text;
    size_t i, n;

    buf_init(&text, UPSTREAM_JSON_BYTES_MAX);
    buf_add_slice(&text, json_slice(first));
    buf_add_slice(&text, json_slice(yyjson_obj_get(content, name)));
    yyjson_arr_foreach(content, i, n, part)
    {
        buf_add_slice(&text, json_slice(yyjson_obj_get(part, name)));
    }
    if (text.n > 0) {
        jsonw_kslice(w, as, buf_slice(&text));
    }
    buf_deinit(&text);
}

/* @reply is a complete response or the delta of an event. */
static void cohere_choice(const struct cohere *c, struct jsonw *w, yyjson_val *reply,
                          yyjson_val *index)
{
    yyjson_val *m = yyjson_obj_get(reply, "message"), *why = yyjson_obj_get(reply, "finish_reason");
    yyjson_val *calls = yyjson_obj_get(m, "tool_calls"), *call;
    size_t i, n;

    jsonw_obj(w);
    jsonw_ku64(w, "index", 0);
    jsonw_key(w, c->stream ? "delta" : "message");
    jsonw_obj(w);
    cohere_copy(w, "role", m);
    cohere_text(w, "content", yyjson_obj_get(m, "tool_plan"), yyjson_obj_get(m, "content"), "text");
    cohere_text(w, "reasoning_content", NULL, yyjson_obj_get(m, "content"), "thinking");
    if (yyjson_get_len(calls) > 0) {
        jsonw_key(w, "tool_calls");
        jsonw_arr(w);
        if (yyjson_is_obj(calls)) {
            cohere_call(w, calls, index);
        }
        yyjson_arr_foreach(calls, i, n, call)
        {
            cohere_call(w, call, NULL);
        }
        jsonw_arr_end(w);
    }
    jsonw_obj_end(w);
    jsonw_key(w, "finish_reason");
    if (!yyjson_is_str(why)) {
        jsonw_null(w);
    } else {
        jsonw_str(w, yyjson_equals_str(why, "MAX_TOKENS")  ? "length"
                     : yyjson_equals_str(why, "TOOL_CALL") ? "tool_calls"
                                                           : "stop");
    }
    jsonw_obj_end(w);
}

/* Cohere writes some counts as 12.0. */
static int64_t cohere_count(yyjson_val *billed, const char *name)
{
    double n = yyjson_get_num(yyjson_obj_get(billed, name));

    return n >= 0 && n <= INT32_MAX ? (int64_t)n : -1;
}

/* Writes a chunk or completion. Usage comes from @billed, because `tokens` includes Cohere's free
 * prompt template. */
static void cohere_write(const struct cohere *c, yyjson_val *reply, yyjson_val *index,
                         yyjson_val *billed)
{
    int64_t in = cohere_count(billed, "input_tokens"), out = cohere_count(billed, "output_tokens");
    struct jsonw w;

    buf_add_str(c->out, c->stream ? "data: " : "");
    jsonw_init(&w, c->out);
    jsonw_obj(&w);
    jsonw_kstr(&w, "id", c->id);
    jsonw_kstr(&w, "object", c->stream ? "chat.completion.chunk" : "chat.completion");
    jsonw_ki64(&w, "created", c->created_s);
    jsonw_kslice(&w, "model", c->model);
    jsonw_key(&w, "choices");
    jsonw_arr(&w);
    if (reply != NULL) {
        cohere_choice(c, &w, reply, index);
    }
    jsonw_arr_end(&w);
    if (yyjson_is_num(yyjson_obj_get(billed, "input_tokens"))) {
        jsonw_key(&w, "usage");
        jsonw_obj(&w);
        jsonw_ki64(&w, "prompt_tokens", in);
        jsonw_ki64(&w, "completion_tokens", out);
        jsonw_ki64(&w, "total_tokens", in + out);
        jsonw_obj_end(&w);
    }
    jsonw_obj_end(&w);
    buf_add_str(c->out, c->stream ? "\n\n" : "");
}

static int cohere_read(struct cohere *c, struct slice json)
{
    static const char broken[] =
        "{\"error\":{\"message\":\"Cohere could not finish its response.\"}}";
    yyjson_doc *doc = NULL;
    int rv = json_parse_loose(json, &doc);
    yyjson_val *root = yyjson_doc_get_root(doc);
    yyjson_val *reply = c->stream ? yyjson_obj_get(root, "delta") : root;
    yyjson_val *why = yyjson_obj_get(reply, "finish_reason");
    yyjson_val *billed = yyjson_obj_get(yyjson_obj_get(reply, "usage"), "billed_units");

    if (c->id[0] == 0) {
        (void)slice_copy_str(json_slice(yyjson_obj_get(root, "id")), c->id, sizeof c->id);
    }
    if (yyjson_equals_str(why, "ERROR") || yyjson_equals_str(why, "TIMEOUT")) {
        buf_printf(c->out, c->stream ? "data: %s\n\n" : "%s", broken);
    } else if (reply == NULL || (!c->stream && !yyjson_is_str(why))) {
        rv = Q_EPROTO;
    } else {
        cohere_write(c, reply, yyjson_obj_get(root, "index"), c->stream ? NULL : billed);
        if (c->stream && yyjson_is_str(why)) {
            cohere_write(c, NULL, NULL, billed);
            buf_add_str(c->out, "data: [DONE]\n\n");
        }
    }
    yyjson_doc_free(doc);
    return rv;
}

static void cohere_on_event(void *arg, const struct sse_event *e)
{
    if (!e->is_comment) {
        (void)cohere_read(arg, e->data); /* Events without a delta are ignored. */
    }
}

int cohere_feed(struct cohere *c, struct slice bytes, struct buf *out)
{
    c->out = out;
    if (c->stream) {
        return sse_feed(&c->events, bytes.p, bytes.n, cohere_on_event, c);
    }
    buf_add_slice(&c->whole, bytes);
    return c->whole.full ? Q_ETOOBIG : 0;
}

int cohere_end(struct cohere *c, struct buf *out)
{
    c->out = out;
    return c->stream ? 0 : cohere_read(c, buf_slice(&c->whole));
}

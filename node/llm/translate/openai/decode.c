/* Decodes responses from an OpenAI-compatible provider. A complete response is decoded like a
 * single chunk. */
#include "node/llm/translate/openai/openai.h"

static const struct openai_end {
    const char *name;
    enum stop_reason end;
} openai_ends[] = {
    {"stop", STOP_REASON_STOP},
    {"length", STOP_REASON_LENGTH},
    {"model_length", STOP_REASON_LENGTH},
    {"tool_calls", STOP_REASON_TOOL_CALLS},
    {"function_call", STOP_REASON_TOOL_CALLS},
    {"content_filter", STOP_REASON_REFUSED},
    {"sensitive", STOP_REASON_REFUSED},
};

static enum stop_reason openai_end_of(struct slice reason)
{
    for (size_t i = 0; i < sizeof openai_ends / sizeof openai_ends[0]; i++) {
        if (slice_eq(reason, slice_str(openai_ends[i].name))) {
            return openai_ends[i].end;
        }
    }
    return STOP_REASON_STOP;
}

/* Ending normally would pass off a partial response as complete, and it might then be cached. */
static bool openai_has_failed(struct slice reason)
{
    return finish_classify(FINISH_FIELD_OPENAI, reason) == FINISH_FAILED;
}

/* --- reasoning --- */

static void openai_decode_details(struct translate *t, unsigned choice, yyjson_val *details)
{
    yyjson_val *one;
    size_t i, n;

    yyjson_arr_foreach(details, i, n, one)
    {
        enum conv_vendor vendor = openai_vendor_of(json_slice(yyjson_obj_get(one, "format")));
        yyjson_val *text = yyjson_obj_get(one, "text");
        emit_text(t, choice, CONV_THINKING, 0,
                  json_slice(text != NULL ? text : yyjson_obj_get(one, "summary")));
        emit_signature(t, choice, vendor, json_slice(yyjson_obj_get(one, "signature")));
        emit_redacted(t, choice, vendor, json_slice(yyjson_obj_get(one, "data")));
    }
}

/* Vendors name the reasoning field differently, and some send the same text in two fields. */
static void openai_decode_reasoning(struct translate *t, unsigned choice, yyjson_val *m)
{
    yyjson_val *details = yyjson_obj_get(m, "reasoning_details");
    struct slice text = json_slice(yyjson_obj_get(m, "reasoning_content"));

    if (yyjson_arr_size(details) > 0) {
        openai_decode_details(t, choice, details);
        return;
    }
    emit_text(t, choice, CONV_THINKING, 0,
              text.n > 0 ? text : json_slice(yyjson_obj_get(m, "reasoning")));
}

/* --- content as a list of parts (Mistral) --- */

static void openai_decode_parts(struct translate *t, unsigned choice, yyjson_val *parts)
{
    yyjson_val *part, *more;
    size_t i, n, k, m;

    yyjson_arr_foreach(parts, i, n, part)
    {
        emit_text(t, choice, CONV_TEXT, 0, json_slice(yyjson_obj_get(part, "text")));
        yyjson_arr_foreach(yyjson_obj_get(part, "thinking"), k, m, more)
        {
            emit_text(t, choice, CONV_THINKING, 0, json_slice(yyjson_obj_get(more, "text")));
        }
    }
}

/* --- tool calls --- */

/* Later deltas identify their call only by index. Without an index, an ID starts a new call. */
static void openai_decode_call(struct translate *t, unsigned choice, yyjson_val *call, size_t at)
{
    yyjson_val *custom = yyjson_obj_get(call, "custom");
    yyjson_val *body = custom != NULL ? custom : yyjson_obj_get(call, "function");
    yyjson_val *google = yyjson_obj_get(yyjson_obj_get(call, "extra_content"), "google");
    struct slice id = json_slice(yyjson_obj_get(call, "id"));
    struct slice name = json_slice(yyjson_obj_get(body, "name"));
    int64_t index = conv_count(yyjson_obj_get(call, "index"));
    const struct choice_state *c = choice < CONV_CHOICES_MAX ? &t->choices[choice] : NULL;
    bool continues =
        c != NULL && c->open && c->kind == CONV_CALL && (index >= 0 ? c->key == index : id.n == 0);

    if (!continues && (name.n > 0 || id.n > 0)) {
        emit_call(t, choice, index >= 0 ? index : (int64_t)at, id, name);
    }
    emit_args(t, choice, json_slice(yyjson_obj_get(body, custom != NULL ? "input" : "arguments")));
    emit_signature(t, choice, CONV_VENDOR_GOOGLE,
                   json_slice(yyjson_obj_get(google, "thought_signature")));
}

/* --- citations --- */

static void openai_decode_citations(struct translate *t, unsigned choice, yyjson_val *annotations)
{
    struct citation s;
    yyjson_val *one;
    size_t i, n;

    yyjson_arr_foreach(annotations, i, n, one)
    {
        if (openai_read_citation(one, &s)) {
            emit_citation(t, choice, &s);
        }
    }
}

/* Perplexity repeats its sources at the top level of every chunk. The last list is complete. */
static void openai_decode_results(struct translate *t, unsigned choice, yyjson_val *root)
{
    yyjson_val *results = yyjson_obj_get(root, "search_results"), *one;
    size_t i, n;

    results = yyjson_is_arr(results) ? results : yyjson_obj_get(root, "citations");
    if (t->n_citations > 0) {
        return;
    }
    yyjson_arr_foreach(results, i, n, one)
    {
        struct citation s = {.title = json_slice(yyjson_obj_get(one, "title"))};
        s.url = json_slice(yyjson_is_str(one) ? one : yyjson_obj_get(one, "url"));
        if (s.url.n > 0) {
            emit_citation(t, choice, &s);
        }
    }
}

static void openai_decode_message(struct translate *t, unsigned choice, yyjson_val *m)
{
    yyjson_val *content = yyjson_obj_get(m, "content"), *call;
    yyjson_val *old = yyjson_obj_get(m, "function_call");
    size_t i, n;

    openai_decode_reasoning(t, choice, m);
    if (yyjson_is_arr(content)) {
        openai_decode_parts(t, choice, content);
    } else {
        emit_text(t, choice, CONV_TEXT, 0, json_slice(content));
    }
    openai_decode_citations(t, choice, yyjson_obj_get(m, "annotations"));
    emit_text(t, choice, CONV_REFUSAL, 0, json_slice(yyjson_obj_get(m, "refusal")));
    yyjson_arr_foreach(yyjson_obj_get(m, "tool_calls"), i, n, call)
    {
        openai_decode_call(t, choice, call, i);
    }
    if (yyjson_is_obj(old)) {
        if (json_slice(yyjson_obj_get(old, "name")).n > 0) {
            emit_call(t, choice, 0, SLICE(""), json_slice(yyjson_obj_get(old, "name")));
        }
        emit_args(t, choice, json_slice(yyjson_obj_get(old, "arguments")));
    }
}

/* Returns Q_EPROTO if generation failed before any output, so that failover is still possible. */
static int openai_decode_choices(struct translate *t, yyjson_val *root, const char *message)
{
    yyjson_val *choice, *reason;
    size_t i, n;

    yyjson_arr_foreach(yyjson_obj_get(root, "choices"), i, n, choice)
    {
        int64_t index = conv_count(yyjson_obj_get(choice, "index"));
        unsigned at = index >= 0 && index < CONV_CHOICES_MAX ? (unsigned)index : 0;
        if (t->logprobs) {
            emit_logprobs(t, at, yyjson_obj_get(yyjson_obj_get(choice, "logprobs"), "content"));
        }
        openai_decode_message(t, at, yyjson_obj_get(choice, message));
        reason = yyjson_obj_get(choice, "finish_reason");
        if (openai_has_failed(json_slice(reason))) {
            struct slice why =
                json_slice(yyjson_obj_get(yyjson_obj_get(choice, "error"), "message"));
            if (t->n_parts == 0) {
                return Q_EPROTO;
            }
            emit_error(t, 502, why.n > 0 ? why : json_slice(reason));
            return 0;
        }
        if (json_slice(reason).n > 0) {
            openai_decode_results(t, at, root);
            emit_finish(t, at, openai_end_of(json_slice(reason)), SLICE(""));
        }
    }
    return 0;
}

static void openai_decode_cost(struct translate *t, yyjson_val *root)
{
    yyjson_val *cost = yyjson_obj_get(yyjson_obj_get(root, "usage"), "cost");

    if (yyjson_is_raw(cost)) {
        t->cost = arena_slice(t->arena, slice_of(yyjson_get_raw(cost), yyjson_get_len(cost)));
    }
}

int openai_decode(struct translate *t, struct slice event, yyjson_val *data)
{
    yyjson_val *error = yyjson_obj_get(data, "error");
    int rv;

    (void)event;
    if (error != NULL && !yyjson_is_null(error)) {
        yyjson_val *text = yyjson_is_obj(error) ? yyjson_obj_get(error, "message") : error;
        emit_error(t, 502, json_slice(text));
        return 0;
    }
    emit_start(t, json_slice(yyjson_obj_get(data, "model")));
    rv = openai_decode_choices(t, data, "delta");
    openai_decode_cost(t, data);
    return rv;
}

int openai_decode_document(struct translate *t, yyjson_val *doc)
{
    int rv;

    if (!yyjson_is_arr(yyjson_obj_get(doc, "choices"))) {
        return Q_EPROTO;
    }
    emit_start(t, json_slice(yyjson_obj_get(doc, "model")));
    rv = openai_decode_choices(t, doc, "message");
    openai_decode_cost(t, doc);
    return rv;
}

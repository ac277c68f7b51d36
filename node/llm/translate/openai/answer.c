/* What an OpenAI-like provider answers: chunks of a stream, or a whole completion, which is read as
 * one chunk that has everything. */
#include "node/llm/translate/openai/openai.h"

#include "node/llm/dialect/finish.h"

static const struct openai_end {
    const char *name;
    enum say_end end;
} openai_ends[] = {
    {"stop", SAY_END_STOP},           {"length", SAY_END_LENGTH},
    {"model_length", SAY_END_LENGTH}, {"tool_calls", SAY_END_CALLS},
    {"function_call", SAY_END_CALLS}, {"content_filter", SAY_END_REFUSED},
    {"sensitive", SAY_END_REFUSED},
};

static enum say_end openai_end_of(struct slice reason)
{
    for (size_t i = 0; i < sizeof openai_ends / sizeof openai_ends[0]; i++) {
        if (slice_eq(reason, slice_str(openai_ends[i].name))) {
            return openai_ends[i].end;
        }
    }
    return SAY_END_STOP;
}

/* To end as if all were well would make half an answer a whole one, which may be kept. */
static bool openai_has_failed(struct slice reason)
{
    return finish_classify(FINISH_FIELD_OPENAI, reason) == FINISH_FAILED;
}

/* --- thoughts --- */

static void openai_hear_details(struct translate *t, unsigned choice, yyjson_val *details)
{
    yyjson_val *one;
    size_t i, n;

    yyjson_arr_foreach(details, i, n, one)
    {
        enum conv_maker maker = openai_maker_of(json_slice(yyjson_obj_get(one, "format")));
        yyjson_val *text = yyjson_obj_get(one, "text");
        say_text(t, choice, CONV_THINKING, 0,
                 json_slice(text != NULL ? text : yyjson_obj_get(one, "summary")));
        say_sign(t, choice, maker, json_slice(yyjson_obj_get(one, "signature")));
        say_hidden(t, choice, maker, json_slice(yyjson_obj_get(one, "data")));
    }
}

/* Each vendor has a name of its own for it; some give it twice. */
static void openai_hear_thoughts(struct translate *t, unsigned choice, yyjson_val *m)
{
    yyjson_val *details = yyjson_obj_get(m, "reasoning_details");
    struct slice text = json_slice(yyjson_obj_get(m, "reasoning_content"));

    if (yyjson_arr_size(details) > 0) {
        openai_hear_details(t, choice, details);
        return;
    }
    say_text(t, choice, CONV_THINKING, 0,
             text.n > 0 ? text : json_slice(yyjson_obj_get(m, "reasoning")));
}

/* --- content: a text, or Mistral's list of parts --- */

static void openai_hear_parts(struct translate *t, unsigned choice, yyjson_val *parts)
{
    yyjson_val *part, *more;
    size_t i, n, k, m;

    yyjson_arr_foreach(parts, i, n, part)
    {
        say_text(t, choice, CONV_TEXT, 0, json_slice(yyjson_obj_get(part, "text")));
        yyjson_arr_foreach(yyjson_obj_get(part, "thinking"), k, m, more)
        {
            say_text(t, choice, CONV_THINKING, 0, json_slice(yyjson_obj_get(more, "text")));
        }
    }
}

/* --- calls --- */

/* Later deltas say only which call they belong to; without a number a new id begins a new one. */
static void openai_hear_call(struct translate *t, unsigned choice, yyjson_val *call, size_t at)
{
    yyjson_val *custom = yyjson_obj_get(call, "custom");
    yyjson_val *body = custom != NULL ? custom : yyjson_obj_get(call, "function");
    yyjson_val *google = yyjson_obj_get(yyjson_obj_get(call, "extra_content"), "google");
    struct slice id = json_slice(yyjson_obj_get(call, "id"));
    struct slice name = json_slice(yyjson_obj_get(body, "name"));
    int64_t index = conv_count(yyjson_obj_get(call, "index"));
    const struct saying *c = choice < CONV_CHOICES_MAX ? &t->choices[choice] : NULL;
    bool goes_on =
        c != NULL && c->open && c->kind == CONV_CALL && (index >= 0 ? c->key == index : id.n == 0);

    if (!goes_on && (name.n > 0 || id.n > 0)) {
        say_call(t, choice, index >= 0 ? index : (int64_t)at, id, name);
    }
    say_args(t, choice, json_slice(yyjson_obj_get(body, custom != NULL ? "input" : "arguments")));
    say_sign(t, choice, CONV_MAKER_GOOGLE, json_slice(yyjson_obj_get(google, "thought_signature")));
}

/* --- sources --- */

static void openai_hear_sources(struct translate *t, unsigned choice, yyjson_val *annotations)
{
    struct say_source s;
    yyjson_val *one;
    size_t i, n;

    yyjson_arr_foreach(annotations, i, n, one)
    {
        if (openai_read_source(one, &s)) {
            say_source(t, choice, &s);
        }
    }
}

/* Perplexity's, beside the choices and again with every piece: the last tells all. */
static void openai_hear_results(struct translate *t, unsigned choice, yyjson_val *root)
{
    yyjson_val *results = yyjson_obj_get(root, "search_results"), *one;
    size_t i, n;

    results = yyjson_is_arr(results) ? results : yyjson_obj_get(root, "citations");
    if (t->n_sources > 0) {
        return;
    }
    yyjson_arr_foreach(results, i, n, one)
    {
        struct say_source s = {.title = json_slice(yyjson_obj_get(one, "title"))};
        s.url = json_slice(yyjson_is_str(one) ? one : yyjson_obj_get(one, "url"));
        if (s.url.n > 0) {
            say_source(t, choice, &s);
        }
    }
}

static void openai_hear_message(struct translate *t, unsigned choice, yyjson_val *m)
{
    yyjson_val *content = yyjson_obj_get(m, "content"), *call;
    yyjson_val *old = yyjson_obj_get(m, "function_call");
    size_t i, n;

    openai_hear_thoughts(t, choice, m);
    if (yyjson_is_arr(content)) {
        openai_hear_parts(t, choice, content);
    } else {
        say_text(t, choice, CONV_TEXT, 0, json_slice(content));
    }
    openai_hear_sources(t, choice, yyjson_obj_get(m, "annotations"));
    say_text(t, choice, CONV_REFUSAL, 0, json_slice(yyjson_obj_get(m, "refusal")));
    yyjson_arr_foreach(yyjson_obj_get(m, "tool_calls"), i, n, call)
    {
        openai_hear_call(t, choice, call, i);
    }
    if (yyjson_is_obj(old)) {
        if (json_slice(yyjson_obj_get(old, "name")).n > 0) {
            say_call(t, choice, 0, SLICE(""), json_slice(yyjson_obj_get(old, "name")));
        }
        say_args(t, choice, json_slice(yyjson_obj_get(old, "arguments")));
    }
}

/* Q_EPROTO: it has failed before anything was said, so that another provider may be asked. */
static int openai_hear_choices(struct translate *t, yyjson_val *root, const char *message)
{
    yyjson_val *choice, *reason;
    size_t i, n;

    yyjson_arr_foreach(yyjson_obj_get(root, "choices"), i, n, choice)
    {
        int64_t index = conv_count(yyjson_obj_get(choice, "index"));
        unsigned at = index >= 0 && index < CONV_CHOICES_MAX ? (unsigned)index : 0;
        if (t->logprobs) {
            say_odds(t, at, yyjson_obj_get(yyjson_obj_get(choice, "logprobs"), "content"));
        }
        openai_hear_message(t, at, yyjson_obj_get(choice, message));
        reason = yyjson_obj_get(choice, "finish_reason");
        if (openai_has_failed(json_slice(reason))) {
            struct slice why =
                json_slice(yyjson_obj_get(yyjson_obj_get(choice, "error"), "message"));
            if (t->n_parts == 0) {
                return Q_EPROTO;
            }
            say_error(t, 502, why.n > 0 ? why : json_slice(reason));
            return 0;
        }
        if (json_slice(reason).n > 0) {
            openai_hear_results(t, at, root);
            say_finish(t, at, openai_end_of(json_slice(reason)), SLICE(""));
        }
    }
    return 0;
}

static void openai_hear_cost(struct translate *t, yyjson_val *root)
{
    yyjson_val *cost = yyjson_obj_get(yyjson_obj_get(root, "usage"), "cost");

    if (yyjson_is_raw(cost)) {
        t->cost = arena_slice(t->arena, slice_of(yyjson_get_raw(cost), yyjson_get_len(cost)));
    }
}

int openai_hear(struct translate *t, struct slice event, yyjson_val *data)
{
    yyjson_val *error = yyjson_obj_get(data, "error");
    int rv;

    (void)event;
    if (error != NULL && !yyjson_is_null(error)) {
        yyjson_val *text = yyjson_is_obj(error) ? yyjson_obj_get(error, "message") : error;
        say_error(t, 502, json_slice(text));
        return 0;
    }
    say_start(t, json_slice(yyjson_obj_get(data, "model")));
    rv = openai_hear_choices(t, data, "delta");
    openai_hear_cost(t, data);
    return rv;
}

int openai_hear_whole(struct translate *t, yyjson_val *doc)
{
    int rv;

    if (!yyjson_is_arr(yyjson_obj_get(doc, "choices"))) {
        return Q_EPROTO;
    }
    say_start(t, json_slice(yyjson_obj_get(doc, "model")));
    rv = openai_hear_choices(t, doc, "message");
    openai_hear_cost(t, doc);
    return rv;
}

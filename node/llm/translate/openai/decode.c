/* Decodes responses from an OpenAI-compatible provider. A complete response is decoded like a
 * single chunk. */
#include "node/llm/translate/openai/openai.h"

/* --- reasoning --- */

/* The provider needs an entry back with its type, ID and format. An envelope keeps them where the
 * vendor alone does not tell them. Claude's entries have none, so that Anthropic can read them. */
static void openai_decode_signature(struct translate *t, unsigned choice, yyjson_val *entry,
                                    bool redacted)
{
    const struct reasoning_envelope e = {
        .issuer = json_slice(yyjson_obj_get(entry, "format")),
        .id = json_slice(yyjson_obj_get(entry, "id")),
        .signature = json_slice(yyjson_obj_get(entry, redacted ? "data" : "signature")),
        .redacted = redacted};
    enum conv_vendor vendor = reasoning_format_vendor(e.issuer);
    struct slice signature = e.signature;

    if (signature.n == 0) {
        return;
    }
    if (vendor != CONV_VENDOR_ANTHROPIC &&
        (vendor == CONV_VENDOR_NONE || e.id.n > 0 || redacted != (vendor == CONV_VENDOR_OPENAI))) {
        signature = reasoning_seal(t->arena, &e);
        vendor = CONV_VENDOR_NONE;
    }
    if (redacted) {
        emit_redacted(t, choice, vendor, signature);
    } else {
        emit_signature(t, choice, vendor, signature);
        emit_close(t, choice); /* The next entry has a signature of its own. */
    }
}

/* A gateway may stream the text as `reasoning_content`, and repeat it beside the signature. */
static bool openai_repeats_reasoning(const struct translate *t, unsigned choice, yyjson_val *entry,
                                     struct slice text)
{
    const struct choice_state *c = &t->choices[choice];

    return c->open && c->kind == CONV_THINKING && slice_eq(buf_slice(&c->text), text) &&
           json_slice(yyjson_obj_get(entry, "signature")).n > 0;
}

static void openai_decode_details(struct translate *t, unsigned choice, yyjson_val *details)
{
    yyjson_val *one;
    size_t i, n;

    yyjson_arr_foreach(details, i, n, one)
    {
        yyjson_val *member = yyjson_obj_get(one, "text");
        const struct slice text =
            json_slice(member != NULL ? member : yyjson_obj_get(one, "summary"));
        if (!openai_repeats_reasoning(t, choice, one, text)) {
            emit_text(t, choice, CONV_THINKING, 0, text);
        }
        openai_decode_signature(t, choice, one, false);
        openai_decode_signature(t, choice, one, true);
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
        yyjson_val *text = yyjson_obj_get(part, "text");
        if (text == NULL && yyjson_obj_get(part, "thinking") == NULL) {
            emit_left_out(t, json_slice(yyjson_obj_get(part, "type")));
        }
        emit_text(t, choice, CONV_TEXT, 0, json_slice(text));
        yyjson_arr_foreach(yyjson_obj_get(part, "thinking"), k, m, more)
        {
            emit_text(t, choice, CONV_THINKING, 0, json_slice(yyjson_obj_get(more, "text")));
        }
    }
}

/* --- tool calls --- */

/* Each entry of a complete response is a call of its own, whatever its index and ID are. */
static void openai_decode_call(struct translate *t, unsigned choice, yyjson_val *call,
                               yyjson_val *function)
{
    yyjson_val *custom = yyjson_obj_get(call, "custom");
    yyjson_val *google = yyjson_obj_get(yyjson_obj_get(call, "extra_content"), "google");
    bool plain_text = yyjson_is_obj(custom);
    yyjson_val *body = plain_text ? custom : function;
    const struct call_piece piece = {
        .place = t->stream ? CALL_INFERRED : CALL_STARTS,
        .ends = !t->stream,
        .index = conv_count(yyjson_obj_get(call, "index")),
        .id = json_slice(yyjson_obj_get(call, "id")),
        .typed = yyjson_is_str(yyjson_obj_get(call, "type")),
        .name = json_slice(yyjson_obj_get(body, "name")),
        .json = yyjson_obj_get(body, plain_text ? "input" : "arguments"),
        .plain_text = plain_text,
        .signature = json_slice(yyjson_obj_get(google, "thought_signature"))};

    assembler_add(t, choice, &piece);
}

/* --- media --- */

/* OpenRouter and compatible servers return generated images as data URLs. */
static void openai_decode_media(struct translate *t, unsigned choice, yyjson_val *m)
{
    yyjson_val *audio = yyjson_obj_get(m, "audio"), *one;
    size_t i, n;

    yyjson_arr_foreach(yyjson_obj_get(m, "images"), i, n, one)
    {
        struct conv_part image = {0};
        struct slice url = json_slice(yyjson_obj_get(yyjson_obj_get(one, "image_url"), "url"));
        if (conv_read_url(&image, url) && image.data.n > 0) {
            emit_image(t, choice, image.mime, image.data);
        } else {
            emit_left_out(t, SLICE("images"));
        }
    }
    if (yyjson_is_obj(audio)) {
        emit_text(t, choice, CONV_TEXT, 0, json_slice(yyjson_obj_get(audio, "transcript")));
        emit_left_out(t, SLICE("audio"));
    }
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
    yyjson_val *content = yyjson_obj_get(m, "content"), *calls, *call;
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
    openai_decode_media(t, choice, m);
    calls = yyjson_obj_get(m, "tool_calls");
    yyjson_arr_foreach(calls, i, n, call)
    {
        openai_decode_call(t, choice, call, yyjson_obj_get(call, "function"));
    }
    if (yyjson_is_obj(calls)) { /* Text Generation Inference streams a call without the list. */
        openai_decode_call(t, choice, calls, yyjson_obj_get(calls, "function"));
    } else if (yyjson_is_obj(old) && yyjson_arr_size(calls) == 0) {
        openai_decode_call(t, choice, NULL, old);
    }
}

static int openai_decode_choices(struct translate *t, yyjson_val *root, const char *message)
{
    yyjson_val *choice;
    size_t i, n;
    int rv = 0;

    yyjson_arr_foreach(yyjson_obj_get(root, "choices"), i, n, choice)
    {
        int64_t index = conv_count(yyjson_obj_get(choice, "index"));
        unsigned at = index >= 0 && index < CONV_CHOICES_MAX ? (unsigned)index : 0;
        struct slice reason = json_slice(yyjson_obj_get(choice, "finish_reason"));
        if (t->logprobs) {
            emit_logprobs(t, at, yyjson_obj_get(yyjson_obj_get(choice, "logprobs"), "content"));
        }
        openai_decode_message(t, at, yyjson_obj_get(choice, message));
        if (reason.n > 0 && rv == 0) {
            yyjson_val *error = yyjson_obj_get(choice, "error");
            if (yyjson_is_obj(error) && t->n_parts > 0) {
                emit_provider_error(t, SLICE(""), error);
            }
            openai_decode_results(t, at, root);
            rv = emit_stop(t, at, reason, json_slice(yyjson_obj_get(error, "message")));
        }
    }
    return rv;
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

    /* vLLM and SGLang also send the error's members at the top level. */
    if ((error != NULL && !yyjson_is_null(error)) ||
        yyjson_equals_str(yyjson_obj_get(data, "object"), "error") ||
        yyjson_equals_str(yyjson_obj_get(data, "type"), "error")) {
        emit_provider_error(t, event, data);
        return 0;
    }
    if (!t->started) {
        yyjson_val *usage = yyjson_obj_get(data, "usage");
        yyjson_val *details = yyjson_obj_get(usage, "prompt_tokens_details");
        emit_early_usage(t, yyjson_obj_get(usage, "prompt_tokens"),
                         yyjson_obj_get(details, "cached_tokens"));
    }
    emit_start(t, json_slice(yyjson_obj_get(data, "model")));
    rv = openai_decode_choices(t, data, "delta");
    openai_decode_cost(t, data);
    emit_left_out_member(t, data, "moderation");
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
    emit_left_out_member(t, doc, "moderation");
    return rv;
}

/* Decodes responses from an OpenAI-compatible provider. A complete response is decoded like a
 * single chunk. */
#include "node/llm/translate/core/member.h"
#include "node/llm/translate/openai/openai.h"

/* --- reasoning --- */

/* The provider needs an entry back with its type, ID and format. An envelope keeps them where the
 * vendor alone does not tell them. Claude's entries have none, so that Anthropic can read them. */
static void openai_decode_signature(struct translate *t, unsigned choice, yyjson_val *entry,
                                    bool redacted)
{
    const struct reasoning_envelope e = {.issuer = member_str(t, entry, "format"),
                                         .id = member_str(t, entry, "id"),
                                         .signature =
                                             member_str(t, entry, redacted ? "data" : "signature"),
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
static bool openai_repeats_reasoning(struct translate *t, unsigned choice, yyjson_val *entry,
                                     struct slice text)
{
    const struct choice_state *c = &t->choices[choice];

    return c->open && c->kind == CONV_THINKING && slice_eq(buf_slice(&c->text), text) &&
           member_str(t, entry, "signature").n > 0;
}

static void openai_decode_details(struct translate *t, unsigned choice, yyjson_val *details)
{
    yyjson_val *one;
    size_t i, n;

    CONV_FOREACH (details, i, n, one) {
        const struct slice text = yyjson_obj_get(one, "text") != NULL
                                      ? member_str(t, one, "text")
                                      : member_str(t, one, "summary");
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
    yyjson_val *details = member_get(t, m, "reasoning_details");
    struct slice text = member_str(t, m, "reasoning_content");

    if (conv_list_size(details) > 0) {
        openai_decode_details(t, choice, details);
        return;
    }
    emit_text(t, choice, CONV_THINKING, 0, text.n > 0 ? text : member_str(t, m, "reasoning"));
}

/* --- content as a list of parts (Mistral) --- */

/* Cloudflare returns structured output as a JSON value, which may resemble parts. */
static bool openai_has_parts(const struct translate *t, yyjson_val *m, yyjson_val *content)
{
    yyjson_val *first = conv_list_first(content), *type = yyjson_obj_get(first, "type");
    const bool has_text =
        yyjson_obj_get(first, "text") != NULL || yyjson_obj_get(first, "thinking") != NULL;

    if (conv_list_size(content) == 0) {
        return !t->wants_json || t->stream || conv_list_size(yyjson_obj_get(m, "tool_calls")) > 0;
    }
    if (t->wants_json || yyjson_is_obj(content)) {
        return (has_text &&
                (yyjson_equals_str(type, "text") || yyjson_equals_str(type, "thinking"))) ||
               yyjson_equals_str(type, "reasoning");
    }
    return has_text || type != NULL;
}

static void openai_decode_parts(struct translate *t, unsigned choice, yyjson_val *parts)
{
    yyjson_val *part, *more;
    size_t i, n, k, m;

    CONV_FOREACH (parts, i, n, part) {
        yyjson_val *text = member_get(t, part, "text");
        if (yyjson_is_obj(part) && text == NULL && member_get(t, part, "thinking") == NULL) {
            emit_left_out(t, member_str(t, part, "type"));
        }
        emit_text(t, choice, CONV_TEXT, 0, member_text(t, part, "text"));
        CONV_FOREACH (member_get(t, part, "thinking"), k, m, more) {
            emit_text(t, choice, CONV_THINKING, 0, member_text(t, more, "text"));
        }
    }
}

/* --- tool calls --- */

/* Each entry of a complete response is a call of its own, whatever its index and ID are. */
static void openai_decode_call(struct translate *t, unsigned choice, yyjson_val *call,
                               yyjson_val *function)
{
    yyjson_val *custom = member_get(t, call, "custom");
    yyjson_val *google = member_get(t, member_get(t, call, "extra_content"), "google");
    bool plain_text = conv_list_size(custom) > 0;
    yyjson_val *body = plain_text ? custom : function;
    const struct call_piece piece = {.place = t->stream ? CALL_INFERRED : CALL_STARTS,
                                     .ends = !t->stream,
                                     .index = member_count(t, call, "index"),
                                     .id = member_str(t, call, "id"),
                                     .typed = yyjson_is_str(member_get(t, call, "type")),
                                     .name = member_str(t, body, "name"),
                                     .json =
                                         member_get(t, body, plain_text ? "input" : "arguments"),
                                     .plain_text = plain_text,
                                     .signature = member_str(t, google, "thought_signature")};

    assembler_add(t, choice, &piece);
}

/* --- media --- */

/* OpenRouter and compatible servers return generated images as data URLs. */
static void openai_decode_media(struct translate *t, unsigned choice, yyjson_val *m)
{
    yyjson_val *audio = member_get(t, m, "audio"), *one;
    size_t i, n;

    CONV_FOREACH (member_get(t, m, "images"), i, n, one) {
        struct conv_part image = {0};
        struct slice url = member_str(t, member_get(t, one, "image_url"), "url");
        if (conv_read_url(&image, url) && image.data.n > 0) {
            emit_image(t, choice, image.mime, image.data);
        } else {
            emit_left_out(t, SLICE("images"));
        }
    }
    if (conv_list_size(audio) > 0) {
        emit_text(t, choice, CONV_TEXT, 0, member_str(t, audio, "transcript"));
        emit_left_out(t, SLICE("audio"));
    }
}

/* --- citations --- */

static void openai_decode_citations(struct translate *t, unsigned choice, yyjson_val *annotations)
{
    struct citation s;
    yyjson_val *one;
    size_t i, n;

    CONV_FOREACH (annotations, i, n, one) {
        if (openai_read_citation(one, &s)) {
            emit_citation(t, choice, &s);
        } else {
            emit_left_out(t, SLICE("annotations"));
        }
    }
}

/* Perplexity repeats its sources at the top level of every chunk. The last list is complete. */
static void openai_decode_results(struct translate *t, unsigned choice, yyjson_val *root)
{
    yyjson_val *results = member_get(t, root, "search_results"), *one;
    size_t i, n;

    results = yyjson_is_arr(results) ? results : member_get(t, root, "citations");
    if (t->n_citations > 0) {
        return;
    }
    CONV_FOREACH (results, i, n, one) {
        struct citation s = {.title = json_slice(yyjson_obj_get(one, "title"))};
        s.url = json_slice(yyjson_is_str(one) ? one : member_get(t, one, "url"));
        if (s.url.n > 0) {
            emit_citation(t, choice, &s);
        }
    }
}

static void openai_decode_message(struct translate *t, unsigned choice, yyjson_val *m)
{
    yyjson_val *content = member_get(t, m, "content"), *calls, *call;
    yyjson_val *old = member_get(t, m, "function_call");
    size_t i, n;

    openai_decode_reasoning(t, choice, m);
    if (yyjson_is_ctn(content) && openai_has_parts(t, m, content)) {
        openai_decode_parts(t, choice, content);
    } else {
        emit_text(t, choice, CONV_TEXT, 0, member_as_text(t, content));
    }
    openai_decode_citations(t, choice, member_get(t, m, "annotations"));
    emit_text(t, choice, CONV_REFUSAL, 0, member_str(t, m, "refusal"));
    openai_decode_media(t, choice, m);
    calls = member_get(t, m, "tool_calls");
    CONV_FOREACH (calls, i, n, call) {
        openai_decode_call(t, choice, call, member_get(t, call, "function"));
    }
    if (n == 0 && conv_list_size(old) > 0) {
        openai_decode_call(t, choice, NULL, old);
    }
}

static int openai_decode_choices(struct translate *t, yyjson_val *root, const char *message)
{
    yyjson_val *choice;
    size_t i, n;
    int rv = 0;

    CONV_FOREACH (member_get(t, root, "choices"), i, n, choice) {
        int64_t index = member_count(t, choice, "index");
        unsigned at = index >= 0 && index < CONV_CHOICES_MAX ? (unsigned)index : 0;
        struct slice reason = member_str(t, choice, "finish_reason");
        if (t->logprobs) {
            emit_logprobs(t, at, member_get(t, member_get(t, choice, "logprobs"), "content"));
        }
        openai_decode_message(t, at, member_get(t, choice, message));
        if (reason.n > 0 && rv == 0) {
            yyjson_val *error = member_get(t, choice, "error");
            if (yyjson_is_obj(error) && t->n_parts > 0) {
                emit_provider_error(t, SLICE(""), error);
            }
            openai_decode_results(t, at, root);
            rv = emit_stop(t, at, reason, member_str(t, error, "message"));
            if (rv != 0 && yyjson_is_obj(error)) {
                t->failure = emit_read_error(t, SLICE(""), error);
            }
        }
    }
    return rv;
}

static void openai_decode_cost(struct translate *t, yyjson_val *root)
{
    yyjson_val *cost = member_get(t, member_get(t, root, "usage"), "cost");

    if (yyjson_is_raw(cost)) {
        t->cost = arena_slice(t->arena, slice_of(yyjson_get_raw(cost), yyjson_get_len(cost)));
    }
}

int openai_decode(struct translate *t, struct slice event, yyjson_val *data)
{
    yyjson_val *error = member_get(t, data, "error");
    int rv;

    /* vLLM and SGLang also send the error's members at the top level. */
    if ((error != NULL && !yyjson_is_null(error)) ||
        yyjson_equals_str(member_get(t, data, "object"), "error") ||
        yyjson_equals_str(member_get(t, data, "type"), "error")) {
        emit_provider_error(t, event, data);
        return 0;
    }
    if (!t->started) {
        yyjson_val *usage = member_get(t, data, "usage");
        yyjson_val *details = member_get(t, usage, "prompt_tokens_details");
        emit_early_usage(t, member_get(t, usage, "prompt_tokens"),
                         member_get(t, details, "cached_tokens"));
    }
    emit_start(t, member_str(t, data, "model"));
    rv = openai_decode_choices(t, data, "delta");
    openai_decode_cost(t, data);
    emit_left_out_member(t, data, "moderation");
    return rv;
}

int openai_decode_document(struct translate *t, yyjson_val *doc)
{
    int rv;

    if (!yyjson_is_arr(member_get(t, doc, "choices"))) {
        return Q_EPROTO;
    }
    emit_start(t, member_str(t, doc, "model"));
    rv = openai_decode_choices(t, doc, "message");
    openai_decode_cost(t, doc);
    emit_left_out_member(t, doc, "moderation");
    return rv;
}

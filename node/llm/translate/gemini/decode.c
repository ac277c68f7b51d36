/* Decodes responses from a Gemini provider. Stream chunks have the shape of a complete response. */
#include "base/check.h"
#include "node/llm/translate/gemini/gemini.h"

#define REASON_UNSPECIFIED "FINISH_REASON_UNSPECIFIED"

/* Reports members such as `executableCode`, which no other dialect has. */
static void decode_other(struct translate *t, yyjson_val *part)
{
    static const char *const known[] = {"text", "thought", "thoughtSignature"};
    yyjson_val *key, *value;
    size_t i, n;

    yyjson_obj_foreach(part, i, n, key, value)
    {
        bool mapped = yyjson_is_null(value);
        for (size_t k = 0; k < ARRAY_LEN(known); k++) {
            mapped = mapped || yyjson_equals_str(key, known[k]);
        }
        if (!mapped) {
            emit_left_out(t, json_slice(key));
        }
    }
}

static void decode_part(struct translate *t, unsigned choice, yyjson_val *part)
{
    yyjson_val *call = yyjson_obj_get(part, "functionCall");
    yyjson_val *data = yyjson_obj_get(part, "inlineData");
    struct slice signature = json_slice(yyjson_obj_get(part, "thoughtSignature"));
    struct slice mime = json_slice(yyjson_obj_get(data, "mimeType"));
    bool thought = yyjson_is_true(yyjson_obj_get(part, "thought"));

    if (yyjson_is_obj(call)) {
        gemini_decode_call(t, choice, call, signature);
    } else if (slice_starts(mime, SLICE("image/")) && !thought) { /* Not a draft. */
        emit_image(t, choice, mime, json_slice(yyjson_obj_get(data, "data")));
    } else {
        emit_text(t, choice, thought ? CONV_THINKING : CONV_TEXT, 0,
                  json_slice(yyjson_obj_get(part, "text")));
        decode_other(t, part);
    }
}

static int decode_finish(struct translate *t, unsigned choice, yyjson_val *candidate)
{
    struct slice reason = json_slice(yyjson_obj_get(candidate, "finishReason"));
    struct slice text = json_slice(yyjson_obj_get(candidate, "finishMessage"));
    struct choice_state *c = &t->choices[choice];

    if (slice_eq(reason, SLICE(REASON_UNSPECIFIED))) {
        /* Some servers put this in every chunk, so it counts only if no other reason follows. */
        if (!c->finished && !c->ending) {
            c->end = STOP_REASON_UNKNOWN;
            c->end_text = SLICE(REASON_UNSPECIFIED);
        }
        return 0;
    }
    if (reason.n > 0) {
        gemini_end_partial(t, choice, false);
    }
    return emit_stop(t, choice, reason, text.n > 0 ? text : reason);
}

static void decode_cost(struct translate *t, yyjson_val *data)
{
    yyjson_val *cost = yyjson_obj_get(yyjson_obj_get(data, "usageMetadata"), "cost");

    if (yyjson_is_raw(cost)) {
        t->cost = arena_slice(t->arena, slice_of(yyjson_get_raw(cost), yyjson_get_len(cost)));
    }
}

int gemini_decode(struct translate *t, struct slice event, yyjson_val *data)
{
    yyjson_val *candidate, *part, *feedback = yyjson_obj_get(data, "promptFeedback");
    yyjson_val *error = yyjson_obj_get(data, "error");
    struct slice blocked = json_slice(yyjson_obj_get(feedback, "blockReason"));
    size_t i, n, k, m;
    int rv = 0;

    if (error != NULL && !yyjson_is_null(error)) {
        emit_provider_error(t, event, data);
        return 0;
    }
    if (!t->started) {
        yyjson_val *usage = yyjson_obj_get(data, "usageMetadata");
        emit_early_usage(t, yyjson_obj_get(usage, "promptTokenCount"),
                         yyjson_obj_get(usage, "cachedContentTokenCount"));
    }
    emit_start(t, json_slice(yyjson_obj_get(data, "modelVersion")));
    decode_cost(t, data);
    if (blocked.n > 0) {
        struct slice why = json_slice(yyjson_obj_get(feedback, "blockReasonMessage"));
        emit_finish(t, 0, STOP_REASON_REFUSED, why.n > 0 ? why : blocked);
    }
    yyjson_arr_foreach(yyjson_obj_get(data, "candidates"), i, n, candidate)
    {
        int64_t index = conv_count(yyjson_obj_get(candidate, "index"));
        unsigned at = index > 0 && index < CONV_CHOICES_MAX ? (unsigned)index : 0;
        if (t->logprobs) {
            emit_logprobs_google(t, at, yyjson_obj_get(candidate, "logprobsResult"));
        }
        yyjson_arr_foreach(yyjson_obj_get(yyjson_obj_get(candidate, "content"), "parts"), k, m,
                           part)
        {
            decode_part(t, at, part);
        }
        gemini_decode_citations(t, at, candidate);
        emit_left_out_member(t, candidate, "citationMetadata");
        emit_left_out_member(t, candidate, "urlContextMetadata");
        rv = rv != 0 ? rv : decode_finish(t, at, candidate);
    }
    return rv;
}

int gemini_decode_document(struct translate *t, yyjson_val *doc)
{
    bool is_response = yyjson_is_arr(yyjson_obj_get(doc, "candidates")) ||
                       yyjson_is_obj(yyjson_obj_get(doc, "promptFeedback"));

    return is_response ? gemini_decode(t, SLICE(""), doc) : Q_EPROTO;
}

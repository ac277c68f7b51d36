/* Decodes responses from a Gemini provider. Stream chunks have the shape of a complete response. */
#include "node/llm/translate/gemini/gemini.h"

static const struct gemini_end {
    const char *name;
    enum stop_reason end;
} gemini_ends[] = {
    {"STOP", STOP_REASON_STOP},
    {"MAX_TOKENS", STOP_REASON_LENGTH},
    {"SAFETY", STOP_REASON_REFUSED},
    {"RECITATION", STOP_REASON_REFUSED},
    {"LANGUAGE", STOP_REASON_REFUSED},
    {"BLOCKLIST", STOP_REASON_REFUSED},
    {"PROHIBITED_CONTENT", STOP_REASON_REFUSED},
    {"SPII", STOP_REASON_REFUSED},
    {"IMAGE_SAFETY", STOP_REASON_REFUSED},
    {"IMAGE_PROHIBITED_CONTENT", STOP_REASON_REFUSED},
    {"IMAGE_RECITATION", STOP_REASON_REFUSED},
};

static void decode_part(struct translate *t, unsigned choice, yyjson_val *part)
{
    yyjson_val *call = yyjson_obj_get(part, "functionCall");
    yyjson_val *data = yyjson_obj_get(part, "inlineData");
    struct slice signature = json_slice(yyjson_obj_get(part, "thoughtSignature"));
    bool thought = yyjson_is_true(yyjson_obj_get(part, "thought"));

    if (call != NULL && gemini_decode_partial(t, choice, call)) {
        emit_signature(t, choice, CONV_VENDOR_GOOGLE, signature);
    } else if (call != NULL) {
        emit_call(t, choice, 0, json_slice(yyjson_obj_get(call, "id")),
                  json_slice(yyjson_obj_get(call, "name")));
        emit_args_json(t, choice, yyjson_obj_get(call, "args"));
        emit_signature(t, choice, CONV_VENDOR_GOOGLE, signature);
        emit_close(t, choice);
    } else if (data != NULL) {
        emit_image(t, choice, json_slice(yyjson_obj_get(data, "mimeType")),
                   json_slice(yyjson_obj_get(data, "data")));
    } else {
        emit_text(t, choice, thought ? CONV_THINKING : CONV_TEXT, 0,
                  json_slice(yyjson_obj_get(part, "text")));
    }
}

/* Returns Q_EPROTO if generation failed before any output, so that failover is still possible. */
static int decode_finish(struct translate *t, unsigned choice, yyjson_val *candidate)
{
    struct slice reason = json_slice(yyjson_obj_get(candidate, "finishReason"));
    struct slice text = json_slice(yyjson_obj_get(candidate, "finishMessage"));

    if (finish_classify(FINISH_FIELD_GEMINI, reason) == FINISH_FAILED) {
        if (t->n_parts == 0) {
            return Q_EPROTO;
        }
        emit_error(t, 502, text.n > 0 ? text : reason);
        return 0;
    }
    for (size_t i = 0; i < sizeof gemini_ends / sizeof gemini_ends[0]; i++) {
        if (slice_eq(reason, slice_str(gemini_ends[i].name))) {
            emit_finish(t, choice, gemini_ends[i].end,
                        gemini_ends[i].end == STOP_REASON_REFUSED ? (text.n > 0 ? text : reason)
                                                                  : SLICE(""));
            return 0;
        }
    }
    if (reason.n > 0) {
        emit_finish(t, choice, STOP_REASON_STOP, SLICE(""));
    }
    return 0;
}

static void decode_cost(struct translate *t, yyjson_val *data)
{
    yyjson_val *cost = yyjson_obj_get(yyjson_obj_get(data, "usageMetadata"), "cost");

    if (yyjson_is_raw(cost)) {
        t->cost = arena_slice(t->arena, slice_of(yyjson_get_raw(cost), yyjson_get_len(cost)));
    }
}

static void decode_error(struct translate *t, yyjson_val *error)
{
    int64_t code = conv_count(yyjson_obj_get(error, "code"));

    emit_error(t, code == 503 || code == 429 ? (int)code : 502,
               json_slice(yyjson_obj_get(error, "message")));
}

int gemini_decode(struct translate *t, struct slice event, yyjson_val *data)
{
    yyjson_val *candidate, *part, *feedback = yyjson_obj_get(data, "promptFeedback");
    yyjson_val *error = yyjson_obj_get(data, "error");
    struct slice blocked = json_slice(yyjson_obj_get(feedback, "blockReason"));
    size_t i, n, k, m;
    int rv = 0;

    (void)event;
    if (error != NULL) {
        decode_error(t, error);
        return 0;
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

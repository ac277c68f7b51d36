/* What a provider that speaks generateContent answers: a whole answer, or pieces that look like
 * one. */
#include "node/llm/translate/gemini/gemini.h"

#include "node/llm/dialect/finish.h"

static const struct gemini_end {
    const char *name;
    enum say_end end;
} gemini_ends[] = {
    {"STOP", SAY_END_STOP},
    {"MAX_TOKENS", SAY_END_LENGTH},
    {"SAFETY", SAY_END_REFUSED},
    {"RECITATION", SAY_END_REFUSED},
    {"LANGUAGE", SAY_END_REFUSED},
    {"BLOCKLIST", SAY_END_REFUSED},
    {"PROHIBITED_CONTENT", SAY_END_REFUSED},
    {"SPII", SAY_END_REFUSED},
    {"IMAGE_SAFETY", SAY_END_REFUSED},
    {"IMAGE_PROHIBITED_CONTENT", SAY_END_REFUSED},
    {"IMAGE_RECITATION", SAY_END_REFUSED},
};

static void hear_part(struct translate *t, unsigned choice, yyjson_val *part)
{
    yyjson_val *call = yyjson_obj_get(part, "functionCall");
    yyjson_val *data = yyjson_obj_get(part, "inlineData");
    struct slice sign = json_slice(yyjson_obj_get(part, "thoughtSignature"));
    bool thought = yyjson_is_true(yyjson_obj_get(part, "thought"));

    if (call != NULL && gemini_hear_partial(t, choice, call)) {
        say_sign(t, choice, CONV_MAKER_GOOGLE, sign);
    } else if (call != NULL) {
        say_call(t, choice, 0, json_slice(yyjson_obj_get(call, "id")),
                 json_slice(yyjson_obj_get(call, "name")));
        say_args_json(t, choice, yyjson_obj_get(call, "args"));
        say_sign(t, choice, CONV_MAKER_GOOGLE, sign);
        say_close(t, choice);
    } else if (data != NULL) {
        say_image(t, choice, json_slice(yyjson_obj_get(data, "mimeType")),
                  json_slice(yyjson_obj_get(data, "data")));
    } else {
        say_text(t, choice, thought ? CONV_THINKING : CONV_TEXT, 0,
                 json_slice(yyjson_obj_get(part, "text")));
    }
}

/* Q_EPROTO: nothing has been said yet, so that another provider may be asked. */
static int hear_finish(struct translate *t, unsigned choice, yyjson_val *candidate)
{
    struct slice reason = json_slice(yyjson_obj_get(candidate, "finishReason"));
    struct slice text = json_slice(yyjson_obj_get(candidate, "finishMessage"));

    if (finish_classify(FINISH_FIELD_GEMINI, reason) == FINISH_FAILED) {
        if (t->n_parts == 0) {
            return Q_EPROTO;
        }
        say_error(t, 502, text.n > 0 ? text : reason);
        return 0;
    }
    for (size_t i = 0; i < sizeof gemini_ends / sizeof gemini_ends[0]; i++) {
        if (slice_eq(reason, slice_str(gemini_ends[i].name))) {
            say_finish(t, choice, gemini_ends[i].end,
                       gemini_ends[i].end == SAY_END_REFUSED ? (text.n > 0 ? text : reason)
                                                             : SLICE(""));
            return 0;
        }
    }
    if (reason.n > 0) {
        say_finish(t, choice, SAY_END_STOP, SLICE(""));
    }
    return 0;
}

static void hear_cost(struct translate *t, yyjson_val *data)
{
    yyjson_val *cost = yyjson_obj_get(yyjson_obj_get(data, "usageMetadata"), "cost");

    if (yyjson_is_raw(cost)) {
        t->cost = arena_slice(t->arena, slice_of(yyjson_get_raw(cost), yyjson_get_len(cost)));
    }
}

static void hear_error(struct translate *t, yyjson_val *error)
{
    int64_t code = conv_count(yyjson_obj_get(error, "code"));

    say_error(t, code == 503 || code == 429 ? (int)code : 502,
              json_slice(yyjson_obj_get(error, "message")));
}

int gemini_hear(struct translate *t, struct slice event, yyjson_val *data)
{
    yyjson_val *candidate, *part, *feedback = yyjson_obj_get(data, "promptFeedback");
    yyjson_val *error = yyjson_obj_get(data, "error");
    struct slice blocked = json_slice(yyjson_obj_get(feedback, "blockReason"));
    size_t i, n, k, m;
    int rv = 0;

    (void)event;
    if (error != NULL) {
        hear_error(t, error);
        return 0;
    }
    say_start(t, json_slice(yyjson_obj_get(data, "modelVersion")));
    hear_cost(t, data);
    if (blocked.n > 0) {
        struct slice why = json_slice(yyjson_obj_get(feedback, "blockReasonMessage"));
        say_finish(t, 0, SAY_END_REFUSED, why.n > 0 ? why : blocked);
    }
    yyjson_arr_foreach(yyjson_obj_get(data, "candidates"), i, n, candidate)
    {
        int64_t index = conv_count(yyjson_obj_get(candidate, "index"));
        unsigned at = index > 0 && index < CONV_CHOICES_MAX ? (unsigned)index : 0;
        if (t->logprobs) {
            say_odds_google(t, at, yyjson_obj_get(candidate, "logprobsResult"));
        }
        yyjson_arr_foreach(yyjson_obj_get(yyjson_obj_get(candidate, "content"), "parts"), k, m,
                           part)
        {
            hear_part(t, at, part);
        }
        gemini_hear_sources(t, at, candidate);
        rv = rv != 0 ? rv : hear_finish(t, at, candidate);
    }
    return rv;
}

int gemini_hear_whole(struct translate *t, yyjson_val *doc)
{
    bool answer = yyjson_is_arr(yyjson_obj_get(doc, "candidates")) ||
                  yyjson_is_obj(yyjson_obj_get(doc, "promptFeedback"));

    return answer ? gemini_hear(t, SLICE(""), doc) : Q_EPROTO;
}

#include "node/llm/dialect/empty.h"

#include "base/json.h"
#include "base/text/split.h"
#include "node/llm/dialect/finish.h"

#define EMPTY_DEPTH_MAX 16

/* These say nothing about the output, whatever their value is. */
#define EMPTY_BOILERPLATE                                                                          \
    "id|item_id|request_id|responseId|object|model|modelVersion|createTime|created|provider|"      \
    "system_fingerprint|service_tier|serviceTier|obfuscation|p|phase|usage|usageMetadata|metrics|" \
    "amazon-bedrock-invocationMetrics|performanceConfig|timings|time_info|x_groq|"                 \
    "prompt_token_ids|weight_version"
/* A filter reports these although it has let everything pass. A block sets a flag beside them. */
#define EMPTY_RATINGS "severity|category|probability"
#define EMPTY_REASONS \
    "finish_reason|native_finish_reason|finishReason|stop_reason|stopReason|matched_stop"
#define EMPTY_TYPES                                                                      \
    "message|text|output_text|text_delta|ping|message_start|message_delta|message_stop|" \
    "content_block_start|content_block_delta|content_block_stop|response.created|"       \
    "response.in_progress|response.output_item.added|response.output_item.done|"         \
    "response.content_part.added|response.content_part.done|response.output_text.delta|" \
    "response.output_text.done|response.completed"
/* The other members of the Responses API's response repeat the request. */
#define EMPTY_RESPONSE_MEMBERS \
    "status|output|output_text|error|incomplete_details|content_filters|moderation"

struct empty_walk {
    bool is_stream;
    bool has_turn, has_end_turn;
};

static bool empty_is_among(struct slice word, const char *list)
{
    for (struct slice rest = slice_str(list); rest.n > 0;) {
        if (slice_eq(word, split_next(&rest, '|'))) {
            return true;
        }
    }
    return false;
}

static bool empty_reason_explains(struct slice reason)
{
    const enum finish_kind kind = finish_classify(reason);

    return kind != FINISH_NONE && kind != FINISH_STOP && kind != FINISH_FAILED;
}

static bool empty_string_says(struct empty_walk *w, struct slice key, struct slice text)
{
    if (text.n == 0 || empty_is_among(key, EMPTY_RATINGS)) {
        return false;
    }
    if (empty_is_among(key, EMPTY_REASONS)) {
        w->has_turn = true;
        w->has_end_turn = w->has_end_turn || slice_ieq(text, SLICE("end_turn"));
        return empty_reason_explains(text);
    }
    if (slice_eq(key, SLICE("role"))) {
        w->has_turn = true;
        return false;
    }
    if (slice_eq(key, SLICE("status"))) { /* A background response is still in progress. */
        w->has_turn = true;
        return !slice_eq(text, SLICE("completed")) &&
               !(w->is_stream && slice_eq(text, SLICE("in_progress")));
    }
    return !slice_eq(key, SLICE("type")) || !empty_is_among(text, EMPTY_TYPES);
}

static bool empty_is_response(struct slice key, yyjson_val *v)
{
    return slice_eq(key, SLICE("response")) ||
           yyjson_equals_str(yyjson_obj_get(v, "object"), "response");
}

/* Whether the value @v of the member @key is content or a mark. An array's items have no key. */
static bool empty_says(struct empty_walk *w, struct slice key, yyjson_val *v, unsigned depth)
{
    const bool is_response = yyjson_is_obj(v) && empty_is_response(key, v);
    yyjson_val *name, *item;
    size_t i, n;

    if (depth > EMPTY_DEPTH_MAX) {
        return true;
    }
    if (empty_is_among(key, EMPTY_BOILERPLATE)) {
        return false;
    }
    if (yyjson_is_str(v)) {
        return empty_string_says(w, key, json_slice(v));
    }
    if (yyjson_is_num(v)) { /* It may be a token or the code of an error. */
        return key.n == 0 || empty_is_among(key, EMPTY_REASONS) ||
               (yyjson_get_num(v) != 0 &&
                (slice_ends(key, SLICE("code")) || slice_eq(key, SLICE("status"))));
    }
    yyjson_arr_foreach(v, i, n, item)
    {
        if (empty_says(w, SLICE(""), item, depth + 1)) {
            return true;
        }
    }
    yyjson_obj_foreach(v, i, n, name, item)
    {
        if ((!is_response || empty_is_among(json_slice(name), EMPTY_RESPONSE_MEMBERS)) &&
            empty_says(w, json_slice(name), item, depth + 1)) {
            return true;
        }
    }
    return yyjson_is_true(v);
}

static bool empty_json_says(struct empty_walk *w, struct slice json)
{
    yyjson_doc *doc = NULL;
    const bool says =
        json_parse_loose(json, &doc) != 0 || empty_says(w, SLICE(""), yyjson_doc_get_root(doc), 0);

    yyjson_doc_free(doc);
    return says;
}

static bool empty_line_says(struct empty_walk *w, struct slice line)
{
    struct slice value = line;
    const struct slice field = split_next(&value, ':');

    value = slice_trim(value);
    if (slice_eq(field, SLICE("data"))) {
        return value.n > 0 && !slice_eq(value, SLICE("[DONE]")) && empty_json_says(w, value);
    }
    if (slice_eq(field, SLICE("event"))) {
        return !empty_is_among(value, EMPTY_TYPES "|messageStart|contentBlockStart|"
                                                  "contentBlockDelta|contentBlockStop|messageStop|"
                                                  "metadata");
    }
    return field.n > 0 && !empty_is_among(field, "id|retry");
}

enum empty_kind empty_kind_of(struct slice text, bool is_stream)
{
    struct empty_walk w = {.is_stream = is_stream};

    if (!is_stream && empty_json_says(&w, text)) {
        return EMPTY_NO;
    }
    while (is_stream && text.n > 0) {
        for (struct slice line = split_next(&text, '\n'); line.n > 0;) {
            if (empty_line_says(&w, split_next(&line, '\r'))) {
                return EMPTY_NO;
            }
        }
    }
    return w.has_end_turn ? EMPTY_END_TURN : w.has_turn ? EMPTY_TURN : EMPTY_VOID;
}

/* Decodes responses from Bedrock's Converse API. */
#include "node/llm/translate/bedrock/bedrock.h"

static const struct bedrock_end {
    const char *name;
    enum stop_reason end;
} bedrock_ends[] = {
    {"end_turn", STOP_REASON_STOP},
    {"stop_sequence", STOP_REASON_SEQUENCE},
    {"tool_use", STOP_REASON_TOOL_CALLS},
    {"max_tokens", STOP_REASON_LENGTH},
    {"model_context_window_exceeded", STOP_REASON_LENGTH},
    {"guardrail_intervened", STOP_REASON_REFUSED},
    {"content_filtered", STOP_REASON_REFUSED},
};

/* Returns Q_EPROTO if generation failed before any output, so that failover is still possible. */
static int bedrock_decode_end(struct translate *t, struct slice reason)
{
    if (finish_classify(FINISH_FIELD_BEDROCK, reason) == FINISH_FAILED) {
        emit_error(t, 502, reason);
        return t->n_parts == 0 ? Q_EPROTO : 0;
    }
    for (size_t i = 0; i < sizeof bedrock_ends / sizeof bedrock_ends[0]; i++) {
        if (slice_eq(reason, slice_str(bedrock_ends[i].name))) {
            emit_finish(t, 0, bedrock_ends[i].end, SLICE(""));
            return 0;
        }
    }
    emit_finish(t, 0, STOP_REASON_STOP, SLICE(""));
    return 0;
}

static void bedrock_decode_call(struct translate *t, yyjson_val *call, int64_t index)
{
    if (call != NULL) {
        emit_call(t, 0, index, json_slice(yyjson_obj_get(call, "toolUseId")),
                  json_slice(yyjson_obj_get(call, "name")));
    }
}

/* A delta has its members at the top level; a complete block nests them in `reasoningText`. */
static void bedrock_decode_reasoning(struct translate *t, yyjson_val *v, int64_t index)
{
    yyjson_val *text = yyjson_obj_get(v, "reasoningText");

    text = text != NULL ? text : v;
    emit_text(t, 0, CONV_THINKING, index, json_slice(yyjson_obj_get(text, "text")));
    emit_signature(t, 0, CONV_VENDOR_ANTHROPIC, json_slice(yyjson_obj_get(text, "signature")));
    emit_redacted(t, 0, CONV_VENDOR_ANTHROPIC, json_slice(yyjson_obj_get(v, "redactedContent")));
}

/* Decodes {"title", "source", "sourceContent": [{"text"}], "location"}. The location is {"web":
 * {"url"}} or a document range such as {"documentChar": {"documentIndex", "start", "end"}}. */
static void bedrock_decode_citation(struct translate *t, yyjson_val *v)
{
    static const struct {
        const char *name;
        enum citation_location location;
    } rows[] = {{"documentChar", CITATION_CHARS},
                {"documentPage", CITATION_PAGES},
                {"documentChunk", CITATION_BLOCKS}};
    yyjson_val *location = yyjson_obj_get(v, "location");
    yyjson_val *quote = yyjson_arr_get_first(yyjson_obj_get(v, "sourceContent"));
    yyjson_val *url = yyjson_obj_get(yyjson_obj_get(location, "web"), "url");
    struct citation s = {.title = json_slice(yyjson_obj_get(v, "title")),
                         .quote = json_slice(yyjson_obj_get(quote, "text")),
                         .url = json_slice(url != NULL ? url : yyjson_obj_get(v, "source")),
                         .from = -1};

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        yyjson_val *range = yyjson_obj_get(location, rows[i].name);
        if (range != NULL) {
            s.location = rows[i].location;
            s.url = SLICE("");
            s.document = conv_count(yyjson_obj_get(range, "documentIndex"));
            s.range_start = conv_count(yyjson_obj_get(range, "start"));
            s.range_end = conv_count(yyjson_obj_get(range, "end"));
        }
    }
    emit_citation(t, 0, &s);
}

/* A non-streaming response puts cited text in a `citationsContent` block. */
static void bedrock_decode_cited(struct translate *t, yyjson_val *v)
{
    yyjson_val *one;
    size_t i, n;

    emit_block(t, 0);
    yyjson_arr_foreach(yyjson_obj_get(v, "content"), i, n, one)
    {
        emit_text(t, 0, CONV_TEXT, 0, json_slice(yyjson_obj_get(one, "text")));
    }
    yyjson_arr_foreach(yyjson_obj_get(v, "citations"), i, n, one)
    {
        bedrock_decode_citation(t, one);
    }
    emit_block_end(t, 0);
}

static void bedrock_decode_delta(struct translate *t, yyjson_val *delta, int64_t index)
{
    yyjson_val *call = yyjson_obj_get(delta, "toolUse");
    yyjson_val *source = yyjson_obj_get(delta, "citation");

    emit_text(t, 0, CONV_TEXT, 0, json_slice(yyjson_obj_get(delta, "text")));
    bedrock_decode_reasoning(t, yyjson_obj_get(delta, "reasoningContent"), index);
    if (call != NULL) {
        emit_args(t, 0, json_slice(yyjson_obj_get(call, "input")));
    }
    if (source != NULL) {
        bedrock_decode_citation(t, source);
    }
}

static void bedrock_decode_cost(struct translate *t, yyjson_val *data)
{
    yyjson_val *cost = yyjson_obj_get(yyjson_obj_get(data, "usage"), "cost");

    if (yyjson_is_raw(cost)) {
        t->cost = arena_slice(t->arena, slice_of(yyjson_get_raw(cost), yyjson_get_len(cost)));
    }
}

int bedrock_decode(struct translate *t, struct slice event, yyjson_val *data)
{
    int64_t index = conv_count(yyjson_obj_get(data, "contentBlockIndex"));
    yyjson_val *error = yyjson_obj_get(data, "error");

    emit_start(t, SLICE(""));
    if (error != NULL) {
        emit_error(t, 502, json_slice(yyjson_obj_get(error, "message")));
    } else if (slice_eq(event, SLICE("contentBlockStart"))) {
        bedrock_decode_call(t, yyjson_obj_get(yyjson_obj_get(data, "start"), "toolUse"), index);
    } else if (slice_eq(event, SLICE("contentBlockDelta"))) {
        bedrock_decode_delta(t, yyjson_obj_get(data, "delta"), index);
    } else if (slice_eq(event, SLICE("contentBlockStop"))) {
        if (t->choices[0].kind != CONV_TEXT) { /* Consecutive text blocks form one part. */
            emit_close(t, 0);
        }
        emit_block_end(t, 0);
    } else if (slice_eq(event, SLICE("messageStop"))) {
        return bedrock_decode_end(t, json_slice(yyjson_obj_get(data, "stopReason")));
    } else if (slice_eq(event, SLICE("metadata"))) {
        bedrock_decode_cost(t, data);
    }
    return 0;
}

int bedrock_decode_document(struct translate *t, yyjson_val *doc)
{
    yyjson_val *message = yyjson_obj_get(yyjson_obj_get(doc, "output"), "message");
    yyjson_val *content = yyjson_obj_get(message, "content"), *b;
    size_t i, n;

    if (!yyjson_is_arr(content)) {
        return Q_EPROTO;
    }
    emit_start(t, SLICE(""));
    yyjson_arr_foreach(content, i, n, b)
    {
        yyjson_val *call = yyjson_obj_get(b, "toolUse");
        yyjson_val *cited = yyjson_obj_get(b, "citationsContent");
        emit_text(t, 0, CONV_TEXT, 0, json_slice(yyjson_obj_get(b, "text")));
        bedrock_decode_reasoning(t, yyjson_obj_get(b, "reasoningContent"), (int64_t)i);
        if (cited != NULL) {
            bedrock_decode_cited(t, cited);
        }
        if (call != NULL) {
            bedrock_decode_call(t, call, (int64_t)i);
            emit_args_json(t, 0, yyjson_obj_get(call, "input"));
            emit_close(t, 0);
        }
    }
    bedrock_decode_cost(t, doc);
    return bedrock_decode_end(t, json_slice(yyjson_obj_get(doc, "stopReason")));
}

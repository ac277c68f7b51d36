/* Decodes responses from a provider of Anthropic's Messages API. */
#include "node/llm/translate/anthropic/anthropic.h"

static const struct anthropic_end {
    const char *name;
    enum stop_reason end;
} anthropic_ends[] = {
    {"end_turn", STOP_REASON_STOP},     {"stop_sequence", STOP_REASON_SEQUENCE},
    {"max_tokens", STOP_REASON_LENGTH}, {"model_context_window_exceeded", STOP_REASON_LENGTH},
    {"compaction", STOP_REASON_LENGTH}, {"tool_use", STOP_REASON_TOOL_CALLS},
    {"refusal", STOP_REASON_REFUSED},   {"pause_turn", STOP_REASON_PAUSED},
};

/* @m is a complete message or the `delta` of a message_delta event. */
static void anthropic_decode_end(struct translate *t, yyjson_val *m)
{
    struct slice reason = json_slice(yyjson_obj_get(m, "stop_reason"));
    struct slice text = json_slice(yyjson_obj_get(m, "stop_sequence"));

    for (size_t i = 0; i < sizeof anthropic_ends / sizeof anthropic_ends[0]; i++) {
        if (slice_eq(reason, slice_str(anthropic_ends[i].name))) {
            enum stop_reason end = anthropic_ends[i].end;
            yyjson_val *details = yyjson_obj_get(m, "stop_details");
            emit_finish(t, 0, end,
                        end == STOP_REASON_REFUSED
                            ? json_slice(yyjson_obj_get(details, "explanation"))
                            : text);
            return;
        }
    }
    if (reason.n > 0) {
        emit_finish(t, 0, STOP_REASON_STOP, SLICE(""));
    }
}

static void anthropic_decode_cost(struct translate *t, yyjson_val *m)
{
    yyjson_val *cost = yyjson_obj_get(yyjson_obj_get(m, "usage"), "cost");

    if (yyjson_is_raw(cost)) {
        t->cost = arena_slice(t->arena, slice_of(yyjson_get_raw(cost), yyjson_get_len(cost)));
    }
}

/* Decodes a web citation ("web_search_result_location") or one of the three document locations. */
static void anthropic_decode_citation(struct translate *t, yyjson_val *v)
{
    static const struct {
        const char *type, *range_start, *range_end;
        enum citation_location location;
    } rows[] = {
        {"char_location", "start_char_index", "end_char_index", CITATION_CHARS},
        {"page_location", "start_page_number", "end_page_number", CITATION_PAGES},
        {"content_block_location", "start_block_index", "end_block_index", CITATION_BLOCKS}};
    yyjson_val *title = yyjson_obj_get(v, "title"), *url = yyjson_obj_get(v, "url");
    struct citation s = {.quote = json_slice(yyjson_obj_get(v, "cited_text")), .from = -1};
    struct slice type = json_slice(yyjson_obj_get(v, "type"));

    s.title = json_slice(title != NULL ? title : yyjson_obj_get(v, "document_title"));
    s.url = json_slice(url != NULL ? url : yyjson_obj_get(v, "source"));
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if (slice_eq(type, slice_str(rows[i].type))) {
            s.location = rows[i].location;
            s.document = conv_count(yyjson_obj_get(v, "document_index"));
            s.range_start = conv_count(yyjson_obj_get(v, rows[i].range_start));
            s.range_end = conv_count(yyjson_obj_get(v, rows[i].range_end));
        }
    }
    emit_citation(t, 0, &s);
}

static void anthropic_decode_citations(struct translate *t, yyjson_val *citations)
{
    yyjson_val *one;
    size_t i, n;

    yyjson_arr_foreach(citations, i, n, one)
    {
        anthropic_decode_citation(t, one);
    }
}

/* Decodes the start of a streamed block, or a complete block if @whole is set. */
static void anthropic_decode_block(struct translate *t, yyjson_val *b, int64_t index, bool whole)
{
    struct slice type = json_slice(yyjson_obj_get(b, "type"));
    yyjson_val *input = yyjson_obj_get(b, "input");

    if (slice_eq(type, SLICE("text"))) {
        emit_block(t, 0);
        emit_text(t, 0, CONV_TEXT, 0, json_slice(yyjson_obj_get(b, "text")));
        anthropic_decode_citations(t, yyjson_obj_get(b, "citations"));
        if (whole) {
            emit_block_end(t, 0);
        }
    } else if (slice_eq(type, SLICE("thinking"))) {
        emit_text(t, 0, CONV_THINKING, index, json_slice(yyjson_obj_get(b, "thinking")));
        emit_signature(t, 0, CONV_VENDOR_ANTHROPIC, json_slice(yyjson_obj_get(b, "signature")));
    } else if (slice_eq(type, SLICE("redacted_thinking"))) {
        emit_redacted(t, 0, CONV_VENDOR_ANTHROPIC, json_slice(yyjson_obj_get(b, "data")));
    } else if (slice_eq(type, SLICE("tool_use"))) {
        emit_call(t, 0, index, json_slice(yyjson_obj_get(b, "id")),
                  json_slice(yyjson_obj_get(b, "name")));
        if (whole || yyjson_obj_size(input) > 0) {
            /* A streamed call starts with a {} placeholder. */
            emit_args_json(t, 0, input);
        }
    }
}

static void anthropic_decode_delta(struct translate *t, yyjson_val *d, int64_t index)
{
    struct slice type = json_slice(yyjson_obj_get(d, "type"));

    if (slice_eq(type, SLICE("text_delta"))) {
        emit_text(t, 0, CONV_TEXT, 0, json_slice(yyjson_obj_get(d, "text")));
    } else if (slice_eq(type, SLICE("thinking_delta"))) {
        emit_text(t, 0, CONV_THINKING, index, json_slice(yyjson_obj_get(d, "thinking")));
    } else if (slice_eq(type, SLICE("signature_delta"))) {
        emit_signature(t, 0, CONV_VENDOR_ANTHROPIC, json_slice(yyjson_obj_get(d, "signature")));
    } else if (slice_eq(type, SLICE("input_json_delta"))) {
        emit_args(t, 0, json_slice(yyjson_obj_get(d, "partial_json")));
    } else if (slice_eq(type, SLICE("citations_delta"))) {
        anthropic_decode_citation(t, yyjson_obj_get(d, "citation"));
    }
}

int anthropic_decode(struct translate *t, struct slice event, yyjson_val *data)
{
    struct slice type = json_slice(yyjson_obj_get(data, "type"));
    int64_t index = conv_count(yyjson_obj_get(data, "index"));

    type = type.n > 0 ? type : event;
    if (slice_eq(type, SLICE("message_start"))) {
        emit_start(t, json_slice(yyjson_obj_get(yyjson_obj_get(data, "message"), "model")));
    } else if (slice_eq(type, SLICE("content_block_start"))) {
        anthropic_decode_block(t, yyjson_obj_get(data, "content_block"), index, false);
    } else if (slice_eq(type, SLICE("content_block_delta"))) {
        anthropic_decode_delta(t, yyjson_obj_get(data, "delta"), index);
    } else if (slice_eq(type, SLICE("content_block_stop"))) {
        if (t->choices[0].kind != CONV_TEXT) { /* Consecutive text blocks form one part. */
            emit_close(t, 0);
        }
        emit_block_end(t, 0);
    } else if (slice_eq(type, SLICE("message_delta"))) {
        anthropic_decode_end(t, yyjson_obj_get(data, "delta"));
        anthropic_decode_cost(t, data);
    } else if (slice_eq(type, SLICE("message_stop"))) {
        emit_end(t);
    } else if (slice_eq(type, SLICE("error"))) {
        yyjson_val *error = yyjson_obj_get(data, "error");
        bool busy = slice_eq(json_slice(yyjson_obj_get(error, "type")), SLICE("overloaded_error"));
        emit_error(t, busy ? 503 : 502, json_slice(yyjson_obj_get(error, "message")));
    }
    return 0;
}

int anthropic_decode_document(struct translate *t, yyjson_val *doc)
{
    yyjson_val *content = yyjson_obj_get(doc, "content"), *b;
    size_t i, n;

    if (!yyjson_is_arr(content)) {
        return Q_EPROTO;
    }
    emit_start(t, json_slice(yyjson_obj_get(doc, "model")));
    yyjson_arr_foreach(content, i, n, b)
    {
        anthropic_decode_block(t, b, (int64_t)i, true);
    }
    anthropic_decode_end(t, doc);
    anthropic_decode_cost(t, doc);
    return 0;
}

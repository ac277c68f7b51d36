/* What a provider that speaks Messages answers. */
#include "node/llm/translate/anthropic/anthropic.h"

static const struct anthropic_end {
    const char *name;
    enum say_end end;
} anthropic_ends[] = {
    {"end_turn", SAY_END_STOP},     {"stop_sequence", SAY_END_SEQUENCE},
    {"max_tokens", SAY_END_LENGTH}, {"model_context_window_exceeded", SAY_END_LENGTH},
    {"compaction", SAY_END_LENGTH}, {"tool_use", SAY_END_CALLS},
    {"refusal", SAY_END_REFUSED},   {"pause_turn", SAY_END_PAUSED},
};

/* A message, or the `delta` of message_delta. */
static void anthropic_hear_end(struct translate *t, yyjson_val *m)
{
    struct slice reason = json_slice(yyjson_obj_get(m, "stop_reason"));
    struct slice text = json_slice(yyjson_obj_get(m, "stop_sequence"));

    for (size_t i = 0; i < sizeof anthropic_ends / sizeof anthropic_ends[0]; i++) {
        if (slice_eq(reason, slice_str(anthropic_ends[i].name))) {
            enum say_end end = anthropic_ends[i].end;
            yyjson_val *details = yyjson_obj_get(m, "stop_details");
            say_finish(t, 0, end,
                       end == SAY_END_REFUSED ? json_slice(yyjson_obj_get(details, "explanation"))
                                              : text);
            return;
        }
    }
    if (reason.n > 0) {
        say_finish(t, 0, SAY_END_STOP, SLICE(""));
    }
}

static void anthropic_hear_cost(struct translate *t, yyjson_val *m)
{
    yyjson_val *cost = yyjson_obj_get(yyjson_obj_get(m, "usage"), "cost");

    if (yyjson_is_raw(cost)) {
        t->cost = arena_slice(t->arena, slice_of(yyjson_get_raw(cost), yyjson_get_len(cost)));
    }
}

/* {"type": "web_search_result_location", "url", "title", "cited_text"}; "char_location",
 * "page_location" and "content_block_location" with the number of a document. */
static void anthropic_hear_source(struct translate *t, yyjson_val *v)
{
    static const struct {
        const char *type, *begins, *finishes;
        enum say_place place;
    } rows[] = {
        {"char_location", "start_char_index", "end_char_index", SAY_PLACE_CHARS},
        {"page_location", "start_page_number", "end_page_number", SAY_PLACE_PAGES},
        {"content_block_location", "start_block_index", "end_block_index", SAY_PLACE_BLOCKS}};
    yyjson_val *title = yyjson_obj_get(v, "title"), *url = yyjson_obj_get(v, "url");
    struct say_source s = {.quote = json_slice(yyjson_obj_get(v, "cited_text")), .from = -1};
    struct slice type = json_slice(yyjson_obj_get(v, "type"));

    s.title = json_slice(title != NULL ? title : yyjson_obj_get(v, "document_title"));
    s.url = json_slice(url != NULL ? url : yyjson_obj_get(v, "source"));
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if (slice_eq(type, slice_str(rows[i].type))) {
            s.place = rows[i].place;
            s.document = conv_count(yyjson_obj_get(v, "document_index"));
            s.begins = conv_count(yyjson_obj_get(v, rows[i].begins));
            s.finishes = conv_count(yyjson_obj_get(v, rows[i].finishes));
        }
    }
    say_source(t, 0, &s);
}

static void anthropic_hear_sources(struct translate *t, yyjson_val *citations)
{
    yyjson_val *one;
    size_t i, n;

    yyjson_arr_foreach(citations, i, n, one)
    {
        anthropic_hear_source(t, one);
    }
}

/* A block as it begins in a stream, or as a whole in a message. */
static void anthropic_hear_block(struct translate *t, yyjson_val *b, int64_t index, bool whole)
{
    struct slice type = json_slice(yyjson_obj_get(b, "type"));
    yyjson_val *input = yyjson_obj_get(b, "input");

    if (slice_eq(type, SLICE("text"))) {
        say_block(t, 0);
        say_text(t, 0, CONV_TEXT, 0, json_slice(yyjson_obj_get(b, "text")));
        anthropic_hear_sources(t, yyjson_obj_get(b, "citations"));
        if (whole) {
            say_block_end(t, 0);
        }
    } else if (slice_eq(type, SLICE("thinking"))) {
        say_text(t, 0, CONV_THINKING, index, json_slice(yyjson_obj_get(b, "thinking")));
        say_sign(t, 0, CONV_MAKER_ANTHROPIC, json_slice(yyjson_obj_get(b, "signature")));
    } else if (slice_eq(type, SLICE("redacted_thinking"))) {
        say_hidden(t, 0, CONV_MAKER_ANTHROPIC, json_slice(yyjson_obj_get(b, "data")));
    } else if (slice_eq(type, SLICE("tool_use"))) {
        say_call(t, 0, index, json_slice(yyjson_obj_get(b, "id")),
                 json_slice(yyjson_obj_get(b, "name")));
        if (whole || yyjson_obj_size(input) > 0) { /* In a stream it begins as {}. */
            say_args_json(t, 0, input);
        }
    }
}

static void anthropic_hear_delta(struct translate *t, yyjson_val *d, int64_t index)
{
    struct slice type = json_slice(yyjson_obj_get(d, "type"));

    if (slice_eq(type, SLICE("text_delta"))) {
        say_text(t, 0, CONV_TEXT, 0, json_slice(yyjson_obj_get(d, "text")));
    } else if (slice_eq(type, SLICE("thinking_delta"))) {
        say_text(t, 0, CONV_THINKING, index, json_slice(yyjson_obj_get(d, "thinking")));
    } else if (slice_eq(type, SLICE("signature_delta"))) {
        say_sign(t, 0, CONV_MAKER_ANTHROPIC, json_slice(yyjson_obj_get(d, "signature")));
    } else if (slice_eq(type, SLICE("input_json_delta"))) {
        say_args(t, 0, json_slice(yyjson_obj_get(d, "partial_json")));
    } else if (slice_eq(type, SLICE("citations_delta"))) {
        anthropic_hear_source(t, yyjson_obj_get(d, "citation"));
    }
}

int anthropic_hear(struct translate *t, struct slice event, yyjson_val *data)
{
    struct slice type = json_slice(yyjson_obj_get(data, "type"));
    int64_t index = conv_count(yyjson_obj_get(data, "index"));

    type = type.n > 0 ? type : event;
    if (slice_eq(type, SLICE("message_start"))) {
        say_start(t, json_slice(yyjson_obj_get(yyjson_obj_get(data, "message"), "model")));
    } else if (slice_eq(type, SLICE("content_block_start"))) {
        anthropic_hear_block(t, yyjson_obj_get(data, "content_block"), index, false);
    } else if (slice_eq(type, SLICE("content_block_delta"))) {
        anthropic_hear_delta(t, yyjson_obj_get(data, "delta"), index);
    } else if (slice_eq(type, SLICE("content_block_stop"))) {
        if (t->choices[0].kind != CONV_TEXT) { /* The next text goes on with it. */
            say_close(t, 0);
        }
        say_block_end(t, 0);
    } else if (slice_eq(type, SLICE("message_delta"))) {
        anthropic_hear_end(t, yyjson_obj_get(data, "delta"));
        anthropic_hear_cost(t, data);
    } else if (slice_eq(type, SLICE("message_stop"))) {
        say_end(t);
    } else if (slice_eq(type, SLICE("error"))) {
        yyjson_val *error = yyjson_obj_get(data, "error");
        bool busy = slice_eq(json_slice(yyjson_obj_get(error, "type")), SLICE("overloaded_error"));
        say_error(t, busy ? 503 : 502, json_slice(yyjson_obj_get(error, "message")));
    }
    return 0;
}

int anthropic_hear_whole(struct translate *t, yyjson_val *doc)
{
    yyjson_val *content = yyjson_obj_get(doc, "content"), *b;
    size_t i, n;

    if (!yyjson_is_arr(content)) {
        return Q_EPROTO;
    }
    say_start(t, json_slice(yyjson_obj_get(doc, "model")));
    yyjson_arr_foreach(content, i, n, b)
    {
        anthropic_hear_block(t, b, (int64_t)i, true);
    }
    anthropic_hear_end(t, doc);
    anthropic_hear_cost(t, doc);
    return 0;
}

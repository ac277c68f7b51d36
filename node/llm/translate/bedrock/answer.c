/* What Converse answers: events named in their frames, or a whole message. */
#include "node/llm/translate/bedrock/bedrock.h"

#include "node/llm/dialect/finish.h"

static const struct bedrock_end {
    const char *name;
    enum say_end end;
} bedrock_ends[] = {
    {"end_turn", SAY_END_STOP},
    {"stop_sequence", SAY_END_SEQUENCE},
    {"tool_use", SAY_END_CALLS},
    {"max_tokens", SAY_END_LENGTH},
    {"model_context_window_exceeded", SAY_END_LENGTH},
    {"guardrail_intervened", SAY_END_REFUSED},
    {"content_filtered", SAY_END_REFUSED},
};

/* Q_EPROTO: the model failed at its own form before it said anything; another may be asked. */
static int bedrock_hear_end(struct translate *t, struct slice reason)
{
    if (finish_classify(FINISH_FIELD_BEDROCK, reason) == FINISH_FAILED) {
        say_error(t, 502, reason);
        return t->n_parts == 0 ? Q_EPROTO : 0;
    }
    for (size_t i = 0; i < sizeof bedrock_ends / sizeof bedrock_ends[0]; i++) {
        if (slice_eq(reason, slice_str(bedrock_ends[i].name))) {
            say_finish(t, 0, bedrock_ends[i].end, SLICE(""));
            return 0;
        }
    }
    say_finish(t, 0, SAY_END_STOP, SLICE(""));
    return 0;
}

static void bedrock_hear_call(struct translate *t, yyjson_val *call, int64_t index)
{
    if (call != NULL) {
        say_call(t, 0, index, json_slice(yyjson_obj_get(call, "toolUseId")),
                 json_slice(yyjson_obj_get(call, "name")));
    }
}

/* A delta has its members flat, a whole block in `reasoningText`. */
static void bedrock_hear_thoughts(struct translate *t, yyjson_val *v, int64_t index)
{
    yyjson_val *text = yyjson_obj_get(v, "reasoningText");

    text = text != NULL ? text : v;
    say_text(t, 0, CONV_THINKING, index, json_slice(yyjson_obj_get(text, "text")));
    say_sign(t, 0, CONV_MAKER_ANTHROPIC, json_slice(yyjson_obj_get(text, "signature")));
    say_hidden(t, 0, CONV_MAKER_ANTHROPIC, json_slice(yyjson_obj_get(v, "redactedContent")));
}

/* {"title", "source", "sourceContent": [{"text"}], "location": {"web": {"url"}}}, or
 * {"documentChar": {"documentIndex", "start", "end"}} and the like. */
static void bedrock_hear_source(struct translate *t, yyjson_val *v)
{
    static const struct {
        const char *name;
        enum say_place place;
    } rows[] = {{"documentChar", SAY_PLACE_CHARS},
                {"documentPage", SAY_PLACE_PAGES},
                {"documentChunk", SAY_PLACE_BLOCKS}};
    yyjson_val *location = yyjson_obj_get(v, "location");
    yyjson_val *quote = yyjson_arr_get_first(yyjson_obj_get(v, "sourceContent"));
    yyjson_val *url = yyjson_obj_get(yyjson_obj_get(location, "web"), "url");
    struct say_source s = {.title = json_slice(yyjson_obj_get(v, "title")),
                           .quote = json_slice(yyjson_obj_get(quote, "text")),
                           .url = json_slice(url != NULL ? url : yyjson_obj_get(v, "source")),
                           .from = -1};

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        yyjson_val *place = yyjson_obj_get(location, rows[i].name);
        if (place != NULL) {
            s.place = rows[i].place;
            s.url = SLICE("");
            s.document = conv_count(yyjson_obj_get(place, "documentIndex"));
            s.begins = conv_count(yyjson_obj_get(place, "start"));
            s.finishes = conv_count(yyjson_obj_get(place, "end"));
        }
    }
    say_source(t, 0, &s);
}

/* A text with its sources is a block of its own kind. */
static void bedrock_hear_cited(struct translate *t, yyjson_val *v)
{
    yyjson_val *one;
    size_t i, n;

    say_block(t, 0);
    yyjson_arr_foreach(yyjson_obj_get(v, "content"), i, n, one)
    {
        say_text(t, 0, CONV_TEXT, 0, json_slice(yyjson_obj_get(one, "text")));
    }
    yyjson_arr_foreach(yyjson_obj_get(v, "citations"), i, n, one)
    {
        bedrock_hear_source(t, one);
    }
    say_block_end(t, 0);
}

static void bedrock_hear_delta(struct translate *t, yyjson_val *delta, int64_t index)
{
    yyjson_val *call = yyjson_obj_get(delta, "toolUse");
    yyjson_val *source = yyjson_obj_get(delta, "citation");

    say_text(t, 0, CONV_TEXT, 0, json_slice(yyjson_obj_get(delta, "text")));
    bedrock_hear_thoughts(t, yyjson_obj_get(delta, "reasoningContent"), index);
    if (call != NULL) {
        say_args(t, 0, json_slice(yyjson_obj_get(call, "input")));
    }
    if (source != NULL) {
        bedrock_hear_source(t, source);
    }
}

static void bedrock_hear_cost(struct translate *t, yyjson_val *data)
{
    yyjson_val *cost = yyjson_obj_get(yyjson_obj_get(data, "usage"), "cost");

    if (yyjson_is_raw(cost)) {
        t->cost = arena_slice(t->arena, slice_of(yyjson_get_raw(cost), yyjson_get_len(cost)));
    }
}

int bedrock_hear(struct translate *t, struct slice event, yyjson_val *data)
{
    int64_t index = conv_count(yyjson_obj_get(data, "contentBlockIndex"));
    yyjson_val *error = yyjson_obj_get(data, "error");

    say_start(t, SLICE(""));
    if (error != NULL) {
        say_error(t, 502, json_slice(yyjson_obj_get(error, "message")));
    } else if (slice_eq(event, SLICE("contentBlockStart"))) {
        bedrock_hear_call(t, yyjson_obj_get(yyjson_obj_get(data, "start"), "toolUse"), index);
    } else if (slice_eq(event, SLICE("contentBlockDelta"))) {
        bedrock_hear_delta(t, yyjson_obj_get(data, "delta"), index);
    } else if (slice_eq(event, SLICE("contentBlockStop"))) {
        if (t->choices[0].kind != CONV_TEXT) { /* The next text goes on with it. */
            say_close(t, 0);
        }
        say_block_end(t, 0);
    } else if (slice_eq(event, SLICE("messageStop"))) {
        return bedrock_hear_end(t, json_slice(yyjson_obj_get(data, "stopReason")));
    } else if (slice_eq(event, SLICE("metadata"))) {
        bedrock_hear_cost(t, data);
    }
    return 0;
}

int bedrock_hear_whole(struct translate *t, yyjson_val *doc)
{
    yyjson_val *message = yyjson_obj_get(yyjson_obj_get(doc, "output"), "message");
    yyjson_val *content = yyjson_obj_get(message, "content"), *b;
    size_t i, n;

    if (!yyjson_is_arr(content)) {
        return Q_EPROTO;
    }
    say_start(t, SLICE(""));
    yyjson_arr_foreach(content, i, n, b)
    {
        yyjson_val *call = yyjson_obj_get(b, "toolUse");
        yyjson_val *cited = yyjson_obj_get(b, "citationsContent");
        say_text(t, 0, CONV_TEXT, 0, json_slice(yyjson_obj_get(b, "text")));
        bedrock_hear_thoughts(t, yyjson_obj_get(b, "reasoningContent"), (int64_t)i);
        if (cited != NULL) {
            bedrock_hear_cited(t, cited);
        }
        if (call != NULL) {
            bedrock_hear_call(t, call, (int64_t)i);
            say_args_json(t, 0, yyjson_obj_get(call, "input"));
            say_close(t, 0);
        }
    }
    bedrock_hear_cost(t, doc);
    return bedrock_hear_end(t, json_slice(yyjson_obj_get(doc, "stopReason")));
}

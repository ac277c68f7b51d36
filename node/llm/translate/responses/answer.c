/* What a provider answers through its Responses API. */
#include "node/llm/translate/openai/openai.h"
#include "node/llm/translate/responses/responses.h"

/* Parts of one item are told apart, those of different items as well. */
static int64_t responses_key(yyjson_val *data)
{
    int64_t item = conv_count(yyjson_obj_get(data, "output_index"));
    int64_t part = conv_count(yyjson_obj_get(data, "content_index"));

    return (item > 0 ? item : 0) * 4096 + (part > 0 ? part : 0);
}

static struct slice responses_item_args(yyjson_val *item)
{
    yyjson_val *input = yyjson_obj_get(item, "input");

    return json_slice(input != NULL ? input : yyjson_obj_get(item, "arguments"));
}

static bool responses_is_call(struct slice type)
{
    return slice_eq(type, SLICE("function_call")) || slice_eq(type, SLICE("custom_tool_call"));
}

static int responses_hear_added(struct translate *t, yyjson_val *data)
{
    yyjson_val *item = yyjson_obj_get(data, "item");

    if (responses_is_call(json_slice(yyjson_obj_get(item, "type")))) {
        say_call(t, 0, responses_key(data), json_slice(yyjson_obj_get(item, "call_id")),
                 json_slice(yyjson_obj_get(item, "name")));
    }
    return 0;
}

/* @parts_from: characters of the choice before the part that they are of. */
static void responses_hear_source(struct translate *t, yyjson_val *annotation, int64_t part_from)
{
    struct say_source s;

    if (openai_read_source(annotation, &s)) {
        s.from += part_from;
        s.to += part_from;
        say_source(t, 0, &s);
    }
}
static int responses_hear_added_source(struct translate *t, yyjson_val *data)
{
    responses_hear_source(t, yyjson_obj_get(data, "annotation"), t->choices[0].part_from);
    return 0;
}

static int responses_hear_text(struct translate *t, yyjson_val *data)
{
    if (t->logprobs) {
        say_odds(t, 0, yyjson_obj_get(data, "logprobs"));
    }
    say_text(t, 0, CONV_TEXT, responses_key(data), json_slice(yyjson_obj_get(data, "delta")));
    return 0;
}
static int responses_hear_refusal(struct translate *t, yyjson_val *data)
{
    say_text(t, 0, CONV_REFUSAL, responses_key(data), json_slice(yyjson_obj_get(data, "delta")));
    return 0;
}

/* A summary may have several parts, and all of them one signature. */
static int responses_hear_thought(struct translate *t, yyjson_val *data)
{
    say_text(t, 0, CONV_THINKING, responses_key(data) / 4096,
             json_slice(yyjson_obj_get(data, "delta")));
    return 0;
}
static int responses_hear_summary(struct translate *t, yyjson_val *data)
{
    if (conv_count(yyjson_obj_get(data, "summary_index")) > 0) {
        say_text(t, 0, CONV_THINKING, responses_key(data) / 4096, SLICE("\n\n"));
    }
    return 0;
}

static bool responses_is_open(const struct translate *t, enum conv_kind kind)
{
    return t->choices[0].open && t->choices[0].kind == kind;
}

static int responses_hear_args(struct translate *t, yyjson_val *data)
{
    if (responses_is_open(t, CONV_CALL)) {
        say_args(t, 0, json_slice(yyjson_obj_get(data, "delta")));
    }
    return 0;
}

static bool responses_is_silent(const struct translate *t)
{
    return !t->choices[0].spoken && t->choices[0].text.n == 0;
}

/* Some send no pieces, only the whole of it. */
static int responses_hear_args_done(struct translate *t, yyjson_val *data)
{
    if (responses_is_open(t, CONV_CALL) && responses_is_silent(t)) {
        say_args(t, 0, responses_item_args(data));
    }
    return 0;
}

static int responses_hear_done(struct translate *t, yyjson_val *data)
{
    yyjson_val *item = yyjson_obj_get(data, "item");
    struct slice type = json_slice(yyjson_obj_get(item, "type"));
    struct slice sign = json_slice(yyjson_obj_get(item, "encrypted_content"));

    if (responses_is_call(type)) {
        (void)responses_hear_args_done(t, item);
    } else if (slice_eq(type, SLICE("reasoning")) && responses_is_open(t, CONV_THINKING)) {
        say_sign(t, 0, CONV_MAKER_OPENAI, sign);
    } else if (slice_eq(type, SLICE("reasoning"))) {
        say_hidden(t, 0, CONV_MAKER_OPENAI, sign);
    }
    say_close(t, 0);
    return 0;
}

static int responses_hear_start(struct translate *t, yyjson_val *data)
{
    say_start(t, json_slice(yyjson_obj_get(yyjson_obj_get(data, "response"), "model")));
    return 0;
}

static void responses_hear_status(struct translate *t, yyjson_val *response)
{
    struct slice reason =
        json_slice(yyjson_obj_get(yyjson_obj_get(response, "incomplete_details"), "reason"));
    enum say_end end = reason.n == 0                               ? SAY_END_STOP
                       : slice_eq(reason, SLICE("content_filter")) ? SAY_END_REFUSED
                                                                   : SAY_END_LENGTH;

    say_finish(t, 0, end, SLICE(""));
}

static int responses_hear_end(struct translate *t, yyjson_val *data)
{
    responses_hear_status(t, yyjson_obj_get(data, "response"));
    say_end(t);
    return 0;
}

/* {"error": {"message"}} or {"message"}, here or in `response`. */
static int responses_hear_error(struct translate *t, yyjson_val *data)
{
    yyjson_val *response = yyjson_obj_get(data, "response");
    yyjson_val *error = yyjson_obj_get(response != NULL ? response : data, "error");

    say_error(t, 502, json_slice(yyjson_obj_get(error != NULL ? error : data, "message")));
    return 0;
}

static const struct responses_event {
    const char *type;
    int (*hear)(struct translate *t, yyjson_val *data);
} responses_events[] = {
    {"response.output_text.delta", responses_hear_text},
    {"response.function_call_arguments.delta", responses_hear_args},
    {"response.custom_tool_call_input.delta", responses_hear_args},
    {"response.reasoning_summary_text.delta", responses_hear_thought},
    {"response.reasoning_text.delta", responses_hear_thought},
    {"response.reasoning_summary_part.added", responses_hear_summary},
    {"response.refusal.delta", responses_hear_refusal},
    {"response.output_text.annotation.added", responses_hear_added_source},
    {"response.function_call_arguments.done", responses_hear_args_done},
    {"response.custom_tool_call_input.done", responses_hear_args_done},
    {"response.output_item.added", responses_hear_added},
    {"response.output_item.done", responses_hear_done},
    {"response.created", responses_hear_start},
    {"response.completed", responses_hear_end},
    {"response.incomplete", responses_hear_end},
    {"response.failed", responses_hear_error},
    {"error", responses_hear_error},
};

int responses_hear(struct translate *t, struct slice event, yyjson_val *data)
{
    yyjson_val *named = yyjson_obj_get(data, "type");
    struct slice type = yyjson_is_str(named) ? json_slice(named) : event;

    for (size_t i = 0; i < sizeof responses_events / sizeof responses_events[0]; i++) {
        if (slice_eq(type, slice_str(responses_events[i].type))) {
            return responses_events[i].hear(t, data);
        }
    }
    return 0;
}

/* --- whole --- */

static void responses_hear_parts(struct translate *t, yyjson_val *parts, int64_t key)
{
    yyjson_val *part, *source;
    size_t i, n, k, m;

    yyjson_arr_foreach(parts, i, n, part)
    {
        if (t->logprobs) {
            say_odds(t, 0, yyjson_obj_get(part, "logprobs"));
        }
        say_text(t, 0, CONV_TEXT, key + (int64_t)i, json_slice(yyjson_obj_get(part, "text")));
        yyjson_arr_foreach(yyjson_obj_get(part, "annotations"), k, m, source)
        {
            responses_hear_source(t, source, t->choices[0].part_from);
        }
        say_text(t, 0, CONV_REFUSAL, key + (int64_t)i, json_slice(yyjson_obj_get(part, "refusal")));
    }
}

static void responses_hear_reasoning(struct translate *t, yyjson_val *item, int64_t key)
{
    yyjson_val *summary = yyjson_obj_get(item, "summary"), *part;
    struct slice sign = json_slice(yyjson_obj_get(item, "encrypted_content"));
    size_t i, n;

    summary = yyjson_arr_size(summary) > 0 ? summary : yyjson_obj_get(item, "content");
    yyjson_arr_foreach(summary, i, n, part)
    {
        say_text(t, 0, CONV_THINKING, key, i > 0 ? SLICE("\n\n") : SLICE(""));
        say_text(t, 0, CONV_THINKING, key, json_slice(yyjson_obj_get(part, "text")));
    }
    if (responses_is_open(t, CONV_THINKING)) {
        say_sign(t, 0, CONV_MAKER_OPENAI, sign);
    } else {
        say_hidden(t, 0, CONV_MAKER_OPENAI, sign);
    }
}

int responses_hear_whole(struct translate *t, yyjson_val *doc)
{
    yyjson_val *output = yyjson_obj_get(doc, "output"), *item;
    size_t i, n;

    if (!yyjson_is_arr(output) || yyjson_is_obj(yyjson_obj_get(doc, "error"))) {
        return Q_EPROTO;
    }
    say_start(t, json_slice(yyjson_obj_get(doc, "model")));
    yyjson_arr_foreach(output, i, n, item)
    {
        struct slice type = json_slice(yyjson_obj_get(item, "type"));
        int64_t key = (int64_t)i * 4096;
        if (responses_is_call(type)) {
            say_call(t, 0, key, json_slice(yyjson_obj_get(item, "call_id")),
                     json_slice(yyjson_obj_get(item, "name")));
            say_args(t, 0, responses_item_args(item));
        } else if (slice_eq(type, SLICE("reasoning"))) {
            responses_hear_reasoning(t, item, key / 4096);
        } else {
            responses_hear_parts(t, yyjson_obj_get(item, "content"), key);
        }
        say_close(t, 0);
    }
    responses_hear_status(t, doc);
    return 0;
}

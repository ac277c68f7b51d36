#include "node/telemetry/formats/otlp_messages.h"

#include "base/jsonw.h"
#include "node/telemetry/formats/message.h"
#include "node/telemetry/store/row_part.h"

static struct slice messages_attr(const struct span *span, struct slice key)
{
    for (size_t i = 0; i < span->n_attrs; i++) {
        if (slice_eq(span->attrs[i].key, key)) {
            return span->attrs[i].value;
        }
    }
    return SLICE("");
}

/* Among updates the latest wins, so each row of a batch gets its own microsecond. */
static void messages_put(struct spans *s, struct slice input, struct slice output)
{
    struct row r = s->defaults;

    r.kind = ROW_GENERATION;
    r.trace = s->logged.trace;
    r.id = s->logged.span;
    r.seen_us += s->n;
    r.input = input;
    r.output = output;
    if (input.n + output.n > 0) {
        spans_put(s, &r);
    }
}

void otlp_messages_flush(struct spans *s)
{
    const struct slice list = buf_slice(&s->logged.list);

    messages_put(s, s->logged.is_output ? SLICE("") : list, s->logged.is_output ? list : SLICE(""));
    buf_clear(&s->logged.list);
}

static void messages_begin(struct spans *s, bool is_output)
{
    if (s->logged.is_output != is_output || !slice_eq(s->logged.span, s->span->parent) ||
        !slice_eq(s->logged.trace, s->span->trace)) {
        otlp_messages_flush(s);
    }
    s->logged.trace = s->span->trace;
    s->logged.span = s->span->parent;
    s->logged.is_output = is_output;
}

static void messages_add(struct spans *s, struct slice role, struct slice body)
{
    struct buf *list = &s->logged.list;
    struct body_iter it;
    struct jsonw w;

    if (list->n > ROW_LONG_TEXT_BYTES_MAX) {
        otlp_messages_flush(s);
    }
    if (list->n == 0) {
        jsonw_init(&w, list);
        jsonw_arr(&w);
    } else {
        list->n--; /* The closing bracket. */
        jsonw_resume(&w, list, true);
    }
    jsonw_obj(&w);
    jsonw_kstr(&w, ROW_PART_KEY,
               arena_printf(&s->arena, "%020llu", (unsigned long long)s->span->end_ns));
    if (!body_is_given(body_get(body_of_text(body), "role"))) {
        jsonw_kslice(&w, "role", role);
    }
    for (body_iter_init(&it, body_of_text(body)); body_next(&it);) {
        if (!slice_eq(it.key, SLICE(ROW_PART_KEY))) {
            jsonw_key_slice(&w, it.key);
            jsonw_raw(&w, body_text(it.value, BODY_WHOLE, &s->arena));
        }
    }
    jsonw_obj_end(&w);
    jsonw_arr_end(&w);
}

/* Unless it is told to capture content, an instrumentation sends these records without any. */
bool otlp_messages_take(struct spans *s)
{
    const struct span *span = s->span;
    const struct slice name = span->name, body = messages_attr(span, SLICE("body"));
    const struct slice input = messages_attr(span, SLICE("gen_ai.input.messages"));
    const struct slice output = messages_attr(span, SLICE("gen_ai.output.messages"));
    const bool is_choice = slice_eq(name, SLICE("gen_ai.choice"));

    if (!span_is_id(span->trace) || !span_is_id(span->parent)) {
        return false;
    }
    if (slice_eq(name, SLICE("gen_ai.client.inference.operation.details")) &&
        input.n + output.n > 0) {
        messages_begin(s, false);
        messages_put(s, input, output);
        return true;
    }
    if ((!is_choice && !slice_glob(SLICE("gen_ai.*.message"), name)) ||
        (body_is_given(body_of_text(body)) && !span_is_json(body, YYJSON_TYPE_OBJ))) {
        return false;
    }
    if (body_is_given(dialog_member(body_of_text(body),
                                    "content tool_calls message.content message.tool_calls"))) {
        messages_begin(s, is_choice);
        messages_add(s, is_choice ? SLICE("assistant") : slice_of(name.p + 7, name.n - 15), body);
    }
    return true;
}

#include "node/llm/translate/core/text_call.h"

#include <ctype.h>

#include "base/limits.h"
#include "node/llm/translate/core/format.h"

#define TEXT_CALL_INDEX INT64_MAX /* The end of one of the provider's blocks must not end it. */

struct text_call *text_call_new(struct arena *a, size_t tools_max)
{
    struct text_call *call = arena_zalloc(a, sizeof *call);

    call->tools = arena_alloc(a, tools_max * sizeof *call->tools);
    for (size_t i = 0; i < CONV_CHOICES_MAX; i++) {
        buf_init(&call->choices[i].text, UPSTREAM_JSON_BYTES_MAX);
    }
    return call;
}

void text_call_deinit(struct text_call *call)
{
    for (size_t i = 0; i < CONV_CHOICES_MAX; i++) {
        buf_deinit(&call->choices[i].text);
    }
}

static void text_call_start(struct translate *t, unsigned choice, struct slice tool)
{
    const struct call_piece p = {.place = CALL_STARTS, .index = TEXT_CALL_INDEX, .name = tool};

    assembler_add(t, choice, &p);
}

static void text_call_continue(struct translate *t, unsigned choice, struct slice args)
{
    const struct call_piece p = {.place = CALL_CONTINUES, .index = TEXT_CALL_INDEX, .args = args};

    assembler_add(t, choice, &p);
}

static struct slice text_call_skip_space(struct slice text)
{
    while (text.n > 0 && isspace((unsigned char)text.p[0])) {
        text = slice_of(text.p + 1, text.n - 1);
    }
    return text;
}

bool text_call_feed(struct translate *t, unsigned choice, int64_t key, struct slice text)
{
    struct text_call *call = t->text_call;
    struct text_call_choice *c = &call->choices[choice];
    const struct slice start =
        c->treatment == TEXT_CALL_BLANK ? text_call_skip_space(text) : SLICE("");

    if (slice_starts(start, SLICE("{"))) {
        buf_clear(&c->text);
        text = start;
        c->treatment = TEXT_CALL_HELD;
        if (!call->has_envelope && !call->may_call && t->choices[choice].calls.n_calls == 0) {
            c->treatment = TEXT_CALL_STREAMED;
            text_call_start(t, choice, call->tools[0]);
        }
    } else if (start.n > 0) {
        c->treatment = TEXT_CALL_PROSE;
        emit_text(t, choice, CONV_TEXT, key, buf_slice(&c->text));
    }
    if (c->treatment == TEXT_CALL_STREAMED) {
        text_call_continue(t, choice, text);
    } else if (c->treatment != TEXT_CALL_PROSE) {
        buf_add_slice(&c->text, text);
    }
    if (c->text.full) {
        emit_error(t, SLICE("its tool calls are too large"));
    }
    return c->treatment != TEXT_CALL_PROSE;
}

/* Returns false unless @text is an envelope that names one of the tools. */
static bool text_call_open_envelope(struct translate *t, unsigned choice, struct slice text)
{
    const struct text_call *call = t->text_call;
    yyjson_doc *doc = NULL;
    yyjson_val *root = json_parse_loose(text, &doc) == 0 ? yyjson_doc_get_root(doc) : NULL;
    yyjson_val *args = yyjson_obj_get(root, TEXT_CALL_ARGUMENTS);
    const struct slice tool = json_slice(yyjson_obj_get(root, TEXT_CALL_TOOL));
    bool found = false;

    for (size_t i = 0; i < call->n_tools && yyjson_is_str(args) && !found; i++) {
        found = slice_eq(call->tools[i], tool);
    }
    if (found) {
        text_call_start(t, choice, tool);
        text_call_continue(t, choice, json_slice(args));
    }
    yyjson_doc_free(doc);
    return found;
}

void text_call_finish(struct translate *t, unsigned choice, enum stop_reason end)
{
    struct text_call *call = t->text_call;
    struct text_call_choice *c = &call->choices[choice];
    const bool is_held = c->treatment == TEXT_CALL_HELD;
    const struct slice text = buf_slice(&c->text);

    c->treatment = TEXT_CALL_PROSE;
    if (!is_held) {
        return;
    }
    /* The text may have announced a real call, and the client must not run that twice. */
    if (t->choices[choice].calls.n_calls > 0 || end == STOP_REASON_REFUSED) {
        emit_left_out(t, SLICE("text"));
    } else if (!call->has_envelope) {
        text_call_start(t, choice, call->tools[0]);
        text_call_continue(t, choice, text);
    } else if (!text_call_open_envelope(t, choice, text)) {
        emit_text(t, choice, CONV_TEXT, 0, text);
    }
}

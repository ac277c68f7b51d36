#include "node/policy/guardrails/history.h"

#include "node/llm/dialect/dialog.h"

#define HISTORY_STRING "\"" HISTORY_NOTE "\""

struct history {
    struct slice body;
    size_t copied; /* So much of it has been passed. */
    struct buf *out;
    struct arena arena;
};

static void history_replace(struct history *h, struct body v, const char *json)
{
    if (body_offset(v) >= h->copied) { /* In broken JSON, values can overlap. */
        buf_add(h->out, h->body.p + h->copied, body_offset(v) - h->copied);
        buf_add_str(h->out, json);
        h->copied = body_offset(v) + body_size(v);
    }
}

/* A result keeps its id and its name, because its call needs them. Other APIs' labels, and a
 * text beside it, do not make a block a result. */
static void history_clear(void *h, const struct dialog_part *p)
{
    const struct body type = body_get(p->value, "type");
    struct body_iter it;

    if (p->kind == DIALOG_RESULT &&
        (body_is(type, SLICE("tool_result")) ||
         (!body_is_given(dialog_member(p->value, "type text toolResult")) &&
          body_type(p->fields) == BODY_OBJECT))) {
        for (body_iter_init(&it, p->fields); body_next(&it);) {
            if (slice_eq(it.key, SLICE("response"))) {
                history_replace(h, it.value, "{\"output\":" HISTORY_STRING "}");
            } else if (dialog_is_content(it.key)) {
                history_replace(h, it.value,
                                slice_eq(it.key, SLICE("parts")) ? "[]" : HISTORY_STRING);
            }
        }
    } else if (body_type(p->value) != BODY_OBJECT) {
        history_replace(h, p->value, HISTORY_STRING);
    } else if (!body_is_given(type)) {
        history_replace(h, p->value, "{\"text\":" HISTORY_STRING "}");
    } else if (body_starts(type, SLICE("input_")) &&
               !body_is_given(body_get(p->value, "input_audio"))) { /* That is Chat's form. */
        history_replace(h, p->value, "{\"type\":\"input_text\",\"text\":" HISTORY_STRING "}");
    } else {
        history_replace(h, p->value, "{\"type\":\"text\",\"text\":" HISTORY_STRING "}");
    }
}

static void history_clear_message(struct history *h, struct body message)
{
    struct body_iter it;

    for (body_iter_init(&it, message); body_next(&it);) {
        if (dialog_is_content(it.key) && body_type(it.value) == BODY_ARRAY) {
            dialog_each_part(it.value, history_clear, h);
        } else if (slice_eq(it.key, SLICE("content")) || slice_eq(it.key, SLICE("output"))) {
            history_replace(h, it.value, HISTORY_STRING);
        }
    }
}

static enum dialog_role history_role(struct history *h, struct body message)
{
    const struct slice role = body_string(body_get(message, "role"), &h->arena);

    return dialog_role_named(role,
                             role.n > 0 ? role : body_string(body_get(message, "type"), &h->arena));
}

static void history_edit(struct history *h, struct body list, const struct slice *answers, size_t n)
{
    const size_t count = body_count(list);
    struct body_iter it, turn;

    body_iter_init(&turn, list);
    for (body_iter_init(&it, list); body_next(&it) && it.no + 1 < count;) {
        struct slice text;
        bool is_refused = false;

        if (history_role(h, it.value) != DIALOG_ASSISTANT) {
            continue;
        }
        text = slice_trim(body_string(dialog_first_text(it.value), &h->arena));
        for (size_t i = 0; i < n && text.n > 0; i++) {
            is_refused = is_refused || slice_eq(text, slice_trim(answers[i]));
        }
        while (is_refused && body_next(&turn) && turn.no < it.no) {
            if (history_role(h, turn.value) != DIALOG_SYSTEM) {
                history_clear_message(h, turn.value);
            }
        }
        turn = it;
    }
}

bool history_remove_refused(struct slice body, const struct slice *answers, size_t n,
                            struct buf *out)
{
    struct history h = {.body = body, .out = out};
    struct body_iter it;

    arena_init(&h.arena, NULL);
    for (body_iter_init(&it, body_of_text(body)); body_next(&it);) {
        if (dialog_is_list(it.key) && body_type(it.value) == BODY_ARRAY) {
            history_edit(&h, it.value, answers, n);
        }
    }
    buf_add(out, body.p + h.copied, h.copied > 0 ? body.n - h.copied : 0);
    arena_deinit(&h.arena);
    return h.copied > 0;
}

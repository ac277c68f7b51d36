#include "node/pipeline/attempt/relay/hide_cost_text.h"

#include <string.h>

#include "base/body/body.h"
#include "base/check.h"

#define HIDE_DEPTH_MAX 8

/* The objects that can hold a price. A search finds these in a text whose start is gone. */
static const char *const hide_holders[] = {"usage", "usageMetadata", "inference_status",
                                           "provider_metadata", "providerMetadata"};

struct hide_walk {
    const struct hide_cost_text *t;
    struct slice text;
    struct buf cuts; /* Of struct hide_cut, in the order of the text. */
};
struct hide_cut {
    size_t at, end;
};

static bool hide_is_envelope(struct slice key)
{
    static const struct slice ways[] = {
        SLICE_INIT("response"), SLICE_INIT("body"),    SLICE_INIT("choices"), SLICE_INIT("message"),
        SLICE_INIT("delta"),    SLICE_INIT("gateway"), SLICE_INIT("result"),  SLICE_INIT("data")};
    bool is = slice_is_among(key, ways, ARRAY_LEN(ways));

    for (size_t i = 0; i < ARRAY_LEN(hide_holders) && !is; i++) {
        is = slice_eq(key, slice_str(hide_holders[i]));
    }
    return is;
}

static bool hide_is_price(const struct hide_walk *w, const struct body_iter *it)
{
    const struct slice key = it->key;

    if (slice_search(key, SLICE("cost")) == key.n && slice_search(key, SLICE("Cost")) == key.n) {
        return false;
    }
    return !slice_eq(key, SLICE("cost")) ||
           !slice_eq(slice_of(w->text.p + body_offset(it->value), body_size(it->value)),
                     slice_str(w->t->kept));
}

static void hide_cut(struct hide_walk *w, size_t at, size_t end)
{
    buf_add(&w->cuts, &(struct hide_cut){at, end}, sizeof(struct hide_cut));
}

static bool hide_closes(struct slice text, size_t at)
{
    return slice_starts(slice_trim(slice_of(text.p + at, text.n - at)), SLICE("}"));
}

/* A member goes with the comma before it, or if none before it stays, with the one after it. */
static void hide_walk(struct hide_walk *w, struct body v, unsigned depth)
{
    const bool is_list = body_type(v) == BODY_ARRAY;
    size_t last_end = 0, leading = SIZE_MAX;
    struct body_iter it;
    bool has_kept = false;

    for (body_iter_init(&it, v); depth < HIDE_DEPTH_MAX && body_next(&it);) {
        const size_t end = body_offset(it.value) + body_size(it.value);
        if (end >= w->text.n) {
            return; /* The rest of the object has not arrived. */
        }
        if (is_list) {
            hide_walk(w, it.value, depth + 1);
        } else if (!hide_is_price(w, &it)) {
            if (!has_kept && leading != SIZE_MAX) {
                hide_cut(w, leading, body_offset(it.name));
            }
            has_kept = true;
            if (hide_is_envelope(it.key)) {
                hide_walk(w, it.value, depth + 1);
            }
        } else if (has_kept) {
            hide_cut(w, last_end, end);
        } else if (leading == SIZE_MAX) {
            leading = body_offset(it.name);
        }
        last_end = end;
    }
    if (!has_kept && leading != SIZE_MAX && hide_closes(w->text, last_end)) {
        hide_cut(w, leading, last_end);
    }
}

static bool hide_on_holder(void *arg, struct body v)
{
    hide_walk(arg, v, 0);
    return false;
}

/* Edits the held bytes from @from on: the value there, or each member named @holder. */
static void hide_edit(struct hide_cost_text *t, size_t from, const char *holder)
{
    char *const p = t->held.p + from;
    struct hide_walk w = {.t = t, .text = slice_of(p, t->held.n - from)};
    size_t n = 0, done = 0;

    buf_init(&w.cuts, SIZE_MAX / 2);
    if (holder != NULL) {
        (void)body_find(body_of_text(w.text), holder, hide_on_holder, &w);
    } else {
        hide_walk(&w, body_of_text(w.text), 0);
    }
    for (size_t i = 0; i < w.cuts.n; i += sizeof(struct hide_cut)) {
        struct hide_cut cut;
        memcpy(&cut, w.cuts.p + i, sizeof cut);
        if (cut.at >= done) { /* A search may find one holder inside another. */
            memmove(p + n, p + done, cut.at - done);
            n += cut.at - done;
            done = cut.end;
        }
    }
    memmove(p + n, p + done, w.text.n - done);
    t->held.n = from + n + w.text.n - done;
    buf_deinit(&w.cuts);
}

static bool hide_may_have_price(struct body v)
{
    return body_may_have(v, "*cost*") || body_may_have(v, "*Cost*");
}

static void hide_edit_held(struct hide_cost_text *t, bool is_whole)
{
    const struct slice text = buf_slice(&t->held);
    const struct body whole = body_of_text(text);

    if (!t->is_cut) {
        t->is_foreign =
            t->form == HIDE_COST_FILE && !(body_is_given(body_get(whole, "custom_id")) &&
                                           (body_is_given(body_get(whole, "response")) ||
                                            body_is_given(body_get(whole, "result"))));
    }
    if (t->is_foreign || (slice_search(text, SLICE("cost")) == text.n &&
                          slice_search(text, SLICE("Cost")) == text.n)) {
        return;
    }
    if (!t->is_cut) {
        hide_edit(t, t->form == HIDE_COST_EVENTS ? slice_find(text, '{') : 0, NULL);
    }
    for (size_t i = 0; i < ARRAY_LEN(hide_holders) && (t->is_cut || !is_whole); i++) {
        hide_edit(t, 0, hide_holders[i]);
    }
}

/* Passes on what is held, which ends a document or line if @is_whole. */
static void hide_flush(struct hide_cost_text *t, bool is_whole, struct chunkq *out)
{
    size_t n;

    if (t->held.n > 0) {
        hide_edit_held(t, is_whole);
    }
    n = t->held.n;
    if (!is_whole) {
        n -= n < HIDE_COST_HELD_BYTES ? n : HIDE_COST_HELD_BYTES;
    }
    if (n > 0) {
        chunkq_add_copy(out, t->held.p, n);
        buf_consume(&t->held, n);
    }
    t->is_cut = !is_whole;
}

static bool hide_ends_line(const struct chunkq *q)
{
    char last = 0;

    return q->n_bytes > 0 && chunkq_peek(q, q->n_bytes - 1, &last, 1) == 1 && last == '\n';
}

void hide_cost_text_init(struct hide_cost_text *t, enum hide_cost_form form)
{
    *t = (struct hide_cost_text){.form = form};
    buf_init(&t->held, SIZE_MAX / 2);
}

void hide_cost_text_deinit(struct hide_cost_text *t)
{
    buf_deinit(&t->held);
}

void hide_cost_text_pass(struct hide_cost_text *t, struct chunkq *q, bool is_last)
{
    const bool has_lines = t->form != HIDE_COST_DOCUMENT;
    struct chunkq in;

    if (t->held.n == 0 && t->form != HIDE_COST_FILE &&
        (is_last || (has_lines && hide_ends_line(q))) && !hide_may_have_price(body_of_chunks(q))) {
        return;
    }
    chunkq_init(&in);
    chunkq_move(&in, q);
    for (const struct chunk *c = in.first; c != NULL; c = c->next) {
        struct slice rest = slice_of(c->p, c->n);
        for (size_t end; has_lines && (end = slice_find(rest, '\n')) < rest.n;) {
            buf_add(&t->held, rest.p, end + 1);
            hide_flush(t, true, q);
            rest = slice_of(rest.p + end + 1, rest.n - end - 1);
        }
        buf_add_slice(&t->held, rest);
    }
    chunkq_deinit(&in);
    if (is_last || t->held.n > 2 * HIDE_COST_HELD_BYTES) {
        hide_flush(t, is_last, q);
    }
}

bool hide_cost_text_whole(struct slice json, struct buf *out)
{
    struct hide_cost_text t;

    if (!hide_may_have_price(body_of_text(json))) {
        return false;
    }
    hide_cost_text_init(&t, HIDE_COST_DOCUMENT);
    buf_add_slice(&t.held, json);
    hide_edit(&t, 0, NULL);
    buf_add_slice(out, buf_slice(&t.held));
    hide_cost_text_deinit(&t);
    return true;
}

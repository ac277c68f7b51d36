#include "node/policy/guardrails/texts.h"

#include <string.h>

#include "base/body/body.h"
#include "base/check.h"
#include "base/mem.h"
#include "node/policy/guardrails/escapes.h"
#include "node/policy/guardrails/events.h"
#include "node/policy/guardrails/inspect_i.h"

#define TEXTS_BYTES_MAX (256u << 20)

struct texts_entry {
    uint64_t text_id; /* 0 if the text is not streamed. */
    struct buf text;
    struct guard_text_info info;
    bool written; /* The replacement has been written at the first fragment. */
};
struct texts_walk {
    struct texts_entry *v;
    size_t n, alloc;
    bool events;                   /* If false, each text occurs once, in order. */
    const struct guard_texts *was; /* NULL when reading. */
    const struct slice *now;
    size_t at;
    bool changed_reasoning; /* Later signatures in the stream may cover it. */
};

static struct texts_entry *texts_entry(struct texts_walk *w, uint64_t text_id)
{
    struct texts_entry *l;

    for (size_t i = w->n; text_id != 0 && i > 0; i--) { /* It is usually the newest. */
        if (w->v[i - 1].text_id == text_id) {
            return &w->v[i - 1];
        }
    }
    if (w->n == TEXTS_MAX) {
        return NULL;
    }
    if (w->n == w->alloc) {
        w->alloc = 2 * w->alloc + 16;
        w->v = mem_realloc(w->v, w->alloc * sizeof *w->v);
    }
    l = &w->v[w->n++];
    *l = (struct texts_entry){.text_id = text_id};
    buf_init(&l->text, TEXTS_BYTES_MAX);
    return l;
}

/* Final events repeat the text that was streamed in fragments. */
static bool texts_has(const struct texts_walk *w, struct slice text)
{
    for (size_t i = 0; i < w->n; i++) {
        if (w->v[i].text_id != 0 && slice_eq(buf_slice(&w->v[i].text), text)) {
            return true;
        }
    }
    return false;
}

static struct guard_text_info texts_info(const struct doc_text *t)
{
    struct guard_text_info info = {t->place, doc_is_prose(t), .is_json = inspect_is_json(t)};

    info.place.role = info.place.role != 0 ? info.place.role : SPEC_ROLE_ASSISTANT;
    info.in_call = info.place.role == SPEC_ROLE_ASSISTANT && !t->place.is_definition &&
                   (info.is_json || t->data);
    return info;
}

static bool texts_on_read(void *arg, const struct doc_text *t, struct buf *out)
{
    struct texts_walk *w = arg;
    struct texts_entry *l;

    buf_add_slice(out, t->text);
    if (t->text.n == 0 || (w->events && !t->part && texts_has(w, t->text))) {
        return true;
    }
    l = texts_entry(w, t->part ? t->text_id | 1 : 0);
    if (l != NULL) {
        buf_add_slice(&l->text, t->text);
        l->info = texts_info(t);
    }
    return l != NULL;
}

static struct slice texts_replacement(const struct texts_walk *w, size_t i)
{
    return slice_eq(w->now[i], w->was->of[i]) ? w->was->raw[i] : w->now[i];
}

static bool texts_on_write(void *arg, const struct doc_text *t, struct buf *out)
{
    struct texts_walk *w = arg;
    const struct guard_texts *was = w->was;
    uint64_t text_id = t->part ? t->text_id | 1 : 0;

    if (!w->events && t->text.n > 0 && w->at < was->n) {
        buf_add_slice(out, texts_replacement(w, w->at++));
        return true;
    }
    for (size_t i = 0; w->events && i < was->n && t->text.n > 0; i++) {
        if (text_id != 0 ? was->text_ids[i] == text_id : slice_eq(was->raw[i], t->text)) {
            if (text_id == 0 || !w->v[i].written) {
                buf_add_slice(out, texts_replacement(w, i));
            }
            w->v[i].written = true;
            w->changed_reasoning = w->changed_reasoning ||
                                   (!was->info[i].is_prose && !slice_eq(w->now[i], was->of[i]));
            return true;
        }
    }
    buf_add_slice(out, t->text);
    return true;
}

static bool texts_on_signature(void *arg)
{
    const struct texts_walk *w = arg;

    return w->changed_reasoning;
}

/* --- streams --- */

/* Edits one event, including its blank line, and appends it to @out. */
static enum doc_result texts_event(struct doc_edit *e, char *event, size_t n, struct buf *out)
{
    unsigned lines = 0;
    struct slice json = events_data(event, n, &lines), rest;
    enum doc_result result;
    struct buf b;

    if (body_type(body_of_text(json)) != BODY_OBJECT) {
        buf_add(out, event, n);
        return DOC_UNCHANGED;
    }
    rest = lines > 1 ? SLICE("\n\n")
                     : slice_of(json.p + json.n, (size_t)(event + n - json.p) - json.n);
    buf_init(&b, TEXTS_BYTES_MAX);
    result = doc_edit(e, json, &b);
    buf_add(out, event, (size_t)(json.p - event));
    buf_add_slice(out, result == DOC_CHANGED ? buf_slice(&b) : json);
    buf_add_slice(out, rest);
    buf_deinit(&b);
    return result;
}

/* @tree stands for @doc unless it is NULL. */
static enum doc_result texts_edit(struct doc_edit *e, struct slice doc, struct body_tree *tree,
                                  struct buf *out)
{
    enum doc_result result, all = DOC_UNCHANGED;
    char *copy;

    e->dialect = DOC_ANY_DIALECT;
    if (tree != NULL) {
        result = doc_edit_tree(e, tree);
        if (result == DOC_CHANGED) {
            body_tree_write(tree, out);
        }
        return result;
    }
    if (e->kind != DOC_EVENT) {
        return doc_edit(e, doc, out);
    }
    copy = mem_alloc(doc.n + 1);
    memcpy(copy, doc.p, doc.n);
    events_normalize_newlines(copy, doc.n, true);
    for (size_t at = 0, n; at < doc.n && all != DOC_BLOCKED && all != DOC_INVALID; at += n) {
        n = events_end(copy + at, doc.n - at);
        n = n > 0 ? n : doc.n - at;
        result = texts_event(e, copy + at, n, out);
        all = result != DOC_UNCHANGED ? result : all;
    }
    mem_free(copy);
    return all;
}

/* --- reading and writing --- */

static void texts_free(struct texts_walk *w)
{
    for (size_t i = 0; i < w->n; i++) {
        buf_deinit(&w->v[i].text);
    }
    mem_free(w->v);
}

static struct slice texts_decoded(struct slice text, struct arena *a)
{
    struct buf b;

    if (quotes_begin(QUOTES_START, text) != QUOTES_OUTSIDE || slice_find(text, '\\') == text.n) {
        return text;
    }
    buf_init(&b, TEXTS_BYTES_MAX);
    escapes_decode_json(text, &b);
    text = arena_slice(a, buf_slice(&b));
    buf_deinit(&b);
    return text;
}

bool guard_texts_read_tree(enum doc_kind kind, struct slice doc, struct body_tree *tree,
                           bool definitions, struct arena *a, struct guard_texts *ret)
{
    struct texts_walk w = {.events = kind == DOC_EVENT};
    struct doc_edit e = {.kind = kind,
                         .places = kind == DOC_REQUEST,
                         .definitions = definitions && kind == DOC_REQUEST,
                         .on_text = texts_on_read,
                         .arg = &w};
    enum doc_result result;
    struct buf unused;

    buf_init(&unused, TEXTS_BYTES_MAX);
    result = texts_edit(&e, doc, tree, &unused);
    buf_deinit(&unused);
    ret->of = arena_zalloc(a, (w.n + 1) * sizeof *ret->of);
    ret->raw = arena_zalloc(a, (w.n + 1) * sizeof *ret->raw);
    ret->text_ids = arena_zalloc(a, (w.n + 1) * sizeof *ret->text_ids);
    ret->info = arena_zalloc(a, (w.n + 1) * sizeof *ret->info);
    ret->n = w.n;
    ret->tree = tree;
    ret->definitions = e.definitions;
    for (size_t i = 0; i < w.n; i++) {
        ret->raw[i] = arena_slice(a, buf_slice(&w.v[i].text));
        ret->of[i] = texts_decoded(ret->raw[i], a);
        ret->text_ids[i] = w.v[i].text_id;
        ret->info[i] = w.v[i].info;
    }
    texts_free(&w);
    return result != DOC_BLOCKED && result != DOC_INVALID;
}

bool guard_texts_read(enum doc_kind kind, struct slice doc, struct arena *a,
                      struct guard_texts *ret)
{
    return guard_texts_read_tree(kind, doc, NULL, false, a, ret);
}

bool guard_texts_write(enum doc_kind kind, struct slice doc, const struct guard_texts *was,
                       const struct slice *now, struct buf *out)
{
    struct texts_walk w = {.events = kind == DOC_EVENT, .was = was, .now = now};
    struct doc_edit e = {.kind = kind,
                         .definitions = was->definitions,
                         .on_text = texts_on_write,
                         .on_signature = texts_on_signature,
                         .arg = &w};
    enum doc_result result;

    for (size_t i = 0; i < was->n; i++) {
        e.logprobs = slice_eq(now[i], was->of[i]) ? e.logprobs : DOC_LOGPROBS_HIDE;
    }
    w.v = mem_zalloc((was->n + 1) * sizeof *w.v);
    result = texts_edit(&e, doc, was->tree, out);
    mem_free(w.v);
    return result == DOC_CHANGED && !out->full;
}

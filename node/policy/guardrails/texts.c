#include "node/policy/guardrails/texts.h"

#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "node/policy/guardrails/escapes.h"
#include "node/policy/guardrails/events.h"
#include "node/policy/guardrails/quotes.h"

#define TEXTS_BYTES_MAX (256u << 20)

struct texts_line {
    uint64_t line; /* 0: no part of a stream. */
    struct buf text;
    bool told; /* Writing: it has been put where its first part was. */
};
struct texts_walk {
    struct texts_line *v;
    size_t n, alloc;
    bool events;                   /* Else texts come once each, in their order. */
    const struct guard_texts *was; /* Writing; else NULL. */
    const struct slice *now;
    size_t at;
};

static struct texts_line *texts_line(struct texts_walk *w, uint64_t line)
{
    struct texts_line *l;

    for (size_t i = w->n; line != 0 && i > 0; i--) { /* Mostly the newest. */
        if (w->v[i - 1].line == line) {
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
    *l = (struct texts_line){.line = line};
    buf_init(&l->text, TEXTS_BYTES_MAX);
    return l;
}

/* Events repeat at their end what came in parts. */
static bool texts_has(const struct texts_walk *w, struct slice text)
{
    for (size_t i = 0; i < w->n; i++) {
        if (w->v[i].line != 0 && slice_eq(buf_slice(&w->v[i].text), text)) {
            return true;
        }
    }
    return false;
}

static bool texts_on_read(void *arg, const struct doc_text *t, struct buf *out)
{
    struct texts_walk *w = arg;
    struct texts_line *l;

    buf_add_slice(out, t->text);
    if (t->text.n == 0 || (w->events && !t->part && texts_has(w, t->text))) {
        return true;
    }
    l = texts_line(w, t->part ? t->line | 1 : 0);
    if (l != NULL) {
        buf_add_slice(&l->text, t->text);
    }
    return l != NULL;
}

static struct slice texts_now(const struct texts_walk *w, size_t i)
{
    return slice_eq(w->now[i], w->was->of[i]) ? w->was->raw[i] : w->now[i];
}

static bool texts_on_write(void *arg, const struct doc_text *t, struct buf *out)
{
    struct texts_walk *w = arg;
    const struct guard_texts *was = w->was;
    uint64_t line = t->part ? t->line | 1 : 0;

    if (!w->events && t->text.n > 0 && w->at < was->n) {
        buf_add_slice(out, texts_now(w, w->at++));
        return true;
    }
    for (size_t i = 0; w->events && i < was->n && t->text.n > 0; i++) {
        if (line != 0 ? was->lines[i] == line : slice_eq(was->raw[i], t->text)) {
            if (line == 0 || !w->v[i].told) {
                buf_add_slice(out, texts_now(w, i));
            }
            w->v[i].told = true;
            return true;
        }
    }
    buf_add_slice(out, t->text);
    return true;
}

/* --- a stream --- */

/* One event with its empty line; @out gets it. */
static enum doc_is texts_event(struct doc_edit *e, char *event, size_t n, struct buf *out)
{
    unsigned lines = 0;
    struct slice json = events_data(event, n, &lines), rest;
    enum doc_is is;
    struct buf b;

    if (json.n == 0 || json.p[0] != '{') {
        buf_add(out, event, n);
        return DOC_SAME;
    }
    rest = lines > 1 ? SLICE("\n\n")
                     : slice_of(json.p + json.n, (size_t)(event + n - json.p) - json.n);
    buf_init(&b, TEXTS_BYTES_MAX);
    is = doc_edit(e, json, &b);
    buf_add(out, event, (size_t)(json.p - event));
    buf_add_slice(out, is == DOC_CHANGED ? buf_slice(&b) : json);
    buf_add_slice(out, rest);
    buf_deinit(&b);
    return is;
}

static enum doc_is texts_edit(struct doc_edit *e, struct slice doc, struct buf *out)
{
    enum doc_is is, all = DOC_SAME;
    char *copy;

    if (e->kind != DOC_EVENT) {
        return doc_edit(e, doc, out);
    }
    copy = mem_alloc(doc.n + 1);
    memcpy(copy, doc.p, doc.n);
    events_mend(copy, doc.n, true);
    for (size_t at = 0, n; at < doc.n && all != DOC_REFUSED && all != DOC_ODD; at += n) {
        n = events_end(copy + at, doc.n - at);
        n = n > 0 ? n : doc.n - at;
        is = texts_event(e, copy + at, n, out);
        all = is != DOC_SAME ? is : all;
    }
    mem_free(copy);
    return all;
}

/* --- both ways --- */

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

bool guard_texts_read(enum doc_kind kind, struct slice doc, struct arena *a,
                      struct guard_texts *ret)
{
    struct texts_walk w = {.events = kind == DOC_EVENT};
    struct doc_edit e = {.kind = kind, .on_text = texts_on_read, .arg = &w};
    enum doc_is is;
    struct buf same;

    buf_init(&same, TEXTS_BYTES_MAX);
    is = texts_edit(&e, doc, &same);
    buf_deinit(&same);
    ret->of = arena_zalloc(a, (w.n + 1) * sizeof *ret->of);
    ret->raw = arena_zalloc(a, (w.n + 1) * sizeof *ret->raw);
    ret->lines = arena_zalloc(a, (w.n + 1) * sizeof *ret->lines);
    ret->n = w.n;
    for (size_t i = 0; i < w.n; i++) {
        ret->raw[i] = arena_slice(a, buf_slice(&w.v[i].text));
        ret->of[i] = texts_decoded(ret->raw[i], a);
        ret->lines[i] = w.v[i].line;
    }
    texts_free(&w);
    return is != DOC_REFUSED && is != DOC_ODD;
}

bool guard_texts_write(enum doc_kind kind, struct slice doc, const struct guard_texts *was,
                       const struct slice *now, struct buf *out)
{
    struct texts_walk w = {.events = kind == DOC_EVENT, .was = was, .now = now};
    struct doc_edit e = {.kind = kind, .on_text = texts_on_write, .arg = &w};
    enum doc_is is;

    w.v = mem_zalloc((was->n + 1) * sizeof *w.v);
    is = texts_edit(&e, doc, out);
    mem_free(w.v);
    return is == DOC_CHANGED && !out->full;
}

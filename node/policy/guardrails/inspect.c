#include "node/policy/guardrails/inspect.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/list.h"
#include "base/mem.h"
#include "node/policy/guardrails/blocks.h"
#include "node/policy/guardrails/empty_response.h"
#include "node/policy/guardrails/events.h"
#include "node/policy/guardrails/inspect_i.h"
#include "node/policy/guardrails/seam_stream.h"

#define INSPECT_TEXTS_MAX 4096 /* The most streamed texts in one response. */
#define INSPECT_NAMED_MAX 4096 /* The longest name and value that are checked together. */

/* A text that arrives in fragments. */
struct streamed_text {
    struct streamed_text *next;
    struct doc_text last; /* The last fragment; its text is not valid. */
    struct guard_text *text;
    struct buf event; /* Responses API: the last event with a fragment of this text. */
    bool held, ends;
};
struct guard_inspector {
    struct guard_context *owner;
    enum dialect dialect;
    bool restore;
    struct guard_text *whole; /* Checks the texts that arrive whole. */
    struct streamed_text *texts;
    size_t n_texts;
    struct buf in, out;
    struct slice event; /* The JSON of the current event. */
    int64_t added;      /* Synthesized events, to renumber a numbered stream. */
    char head[512];     /* OpenAI: the id, model and created members. */
    bool opened;
    struct seam_stream seams;
    struct streamed_text *content; /* The latest message content, if blocks can split it. */
    unsigned n_redacted;           /* The owner's count when the current reasoning began. */
    bool after_signature;          /* No text has followed the latest signature. */
    int flushed;                   /* The result of flushing before a signature. */
    struct empty_response empty;   /* Starts with has_output set if no schema applies. */
};

static struct guard_text *inspect_new_text(const struct guard_inspector *f)
{
    return f->restore ? guard_text_new_restorer(f->owner)
                      : guard_text_new(f->owner, SPEC_ON_OUTPUT);
}

struct guard_inspector *guard_inspector_new(struct guard_context *c, enum dialect d, bool restore)
{
    struct guard_inspector *f = mem_zalloc(sizeof *f);

    f->owner = c;
    f->dialect = d;
    f->restore = restore;
    f->whole = restore && c->placeholders == NULL ? NULL : inspect_new_text(f);
    if (f->whole == NULL) {
        mem_free(f);
        return NULL;
    }
    f->empty.has_output = !guard_text_has_schema(f->whole);
    f->n_redacted = c->n_redacted;
    seam_stream_init(&f->seams, c, f->whole);
    buf_init_incoming(&f->in, INSPECT_BYTES_MAX);
    buf_init(&f->out, INSPECT_BYTES_MAX);
    return f;
}

bool guard_inspector_only_logs(const struct guard_inspector *f)
{
    return guard_text_only_logs(f->whole);
}

void guard_inspector_free(struct guard_inspector *f)
{
    struct streamed_text *next;

    if (f == NULL) {
        return;
    }
    for (struct streamed_text *l = f->texts; l != NULL; l = next) {
        next = l->next;
        guard_text_free(l->text);
        buf_deinit(&l->event);
        mem_free(l);
    }
    guard_text_free(f->whole);
    seam_stream_deinit(&f->seams);
    buf_deinit(&f->in);
    buf_deinit(&f->out);
    mem_free(f);
}

/* --- texts --- */

bool inspect_is_json(const struct doc_text *t)
{
    return strcmp(t->key, "arguments") == 0 || strcmp(t->key, "partial_json") == 0 ||
           strstr(t->type, "arguments") != NULL;
}

static struct streamed_text *inspect_streamed_text(struct guard_inspector *f,
                                                   const struct doc_text *t)
{
    struct streamed_text *l = f->texts;

    while (l != NULL && l->last.text_id != t->text_id) {
        l = l->next;
    }
    if (l == NULL && f->n_texts < INSPECT_TEXTS_MAX) {
        l = mem_zalloc(sizeof *l);
        l->text = inspect_new_text(f);
        buf_init(&l->event, INSPECT_BYTES_MAX);
        guard_text_set_json(l->text, inspect_is_json(t));
        guard_text_set_content(l->text, doc_is_content(t));
        l->next = f->texts;
        f->texts = l;
        f->n_texts++;
    }
    return l;
}

bool inspect_with_name(struct guard_context *c, struct guard_text *text, const struct doc_text *t,
                       struct buf *out)
{
    uint64_t chars[2] = {c->chars[0], c->chars[1]};
    struct buf both, left;
    size_t head;
    bool ok;

    if (t->name.n == 0 || t->name.n + t->text.n > INSPECT_NAMED_MAX) {
        return true;
    }
    buf_init(&both, INSPECT_BYTES_MAX);
    buf_init(&left, INSPECT_BYTES_MAX);
    buf_add_slice(&both, t->name);
    buf_add_str(&both, ":\"");
    head = both.n;
    buf_add_slice(&both, t->text);
    memset(c->chars, 0, sizeof chars); /* Do not count the characters twice. */
    ok = guard_text_check_cached(text, buf_slice(&both), &left);
    memcpy(c->chars, chars, sizeof chars);
    if (ok && slice_starts(buf_slice(&left), slice_of(both.p, head))) {
        out->n -= t->text.n;
        buf_add(out, left.p + head, left.n - head);
    }
    buf_deinit(&both);
    buf_deinit(&left);
    return ok;
}

/* Checks a text that arrives whole. After fragments it is a repeat, so it is not counted again. */
static bool inspect_whole_text(struct guard_inspector *f, const struct doc_text *t, struct buf *out)
{
    uint64_t chars = f->owner->chars[1];
    unsigned found = f->owner->n_found;
    struct slice text = t->text;
    bool ok;

    if (f->texts != NULL) {
        f->owner->chars[1] = 0;
    }
    f->owner->repeats = f->texts != NULL;
    guard_text_set_json(f->whole, inspect_is_json(t));
    guard_text_set_content(f->whole, doc_is_content(t));
    ok = (f->restore || t->data || strcmp(t->key, "text") != 0 ||
          seam_stream_whole(&f->seams, t->after, &text)) &&
         guard_text_feed(f->whole, text, true, out);
    f->owner->repeats = false;
    if (f->texts != NULL) {
        f->owner->chars[1] = chars;
    }
    return ok && (f->restore || f->owner->n_found != found ||
                  inspect_with_name(f->owner, f->whole, t, out));
}

/* Signed reasoning keeps its placeholders, so that the client can send it back unchanged. In a
 * stream the signature comes after the text. */
static bool inspect_may_be_signed(const struct guard_inspector *f, const struct doc_text *t)
{
    return t->is_signed || (t->part && (f->dialect == DIALECT_ANTHROPIC
                                            ? strcmp(t->key, "thinking") == 0
                                            : strcmp(t->parent, "reasoning_details") == 0));
}

/* Returns the fragment without the rest of a value that began in an earlier block. */
static struct slice inspect_fragment(struct guard_inspector *f, struct streamed_text *l,
                                     const struct doc_text *t)
{
    bool begins = l != f->content;

    if (f->restore || (f->dialect != DIALECT_ANTHROPIC && f->dialect != DIALECT_RESPONSES) ||
        !doc_is_content(t)) {
        return t->text;
    }
    f->content = l;
    return seam_stream_fragment(&f->seams, t->text, begins);
}

static bool inspect_on_text(void *arg, const struct doc_text *t, struct buf *out)
{
    struct guard_inspector *f = arg;
    struct streamed_text *l;
    size_t start = out->n;

    f->empty.has_output = f->empty.has_output || (t->text.n > 0 && doc_is_content(t));
    if (f->restore && inspect_may_be_signed(f, t)) {
        buf_add_slice(out, t->text);
        return true;
    }
    if (f->after_signature) {
        f->after_signature = false;
        f->n_redacted = f->owner->n_redacted;
    }
    if (!t->part) {
        return inspect_whole_text(f, t, out);
    }
    l = inspect_streamed_text(f, t);
    if (l == NULL || !guard_text_feed(l->text, inspect_fragment(f, l, t), t->ends, out)) {
        return false;
    }
    l->last = *t;
    /* Compare the bytes too: a replacement may add exactly as many as are held back. */
    l->held = !t->ends && (l->held || out->n - start != t->text.n ||
                           (out->n > start && memcmp(out->p + start, t->text.p, t->text.n) != 0));
    if (l->held && f->dialect == DIALECT_RESPONSES) {
        buf_clear(&l->event);
        buf_add_slice(&l->event, f->event);
    }
    return true;
}

static void inspect_on_end(void *arg, const char *index)
{
    struct guard_inspector *f = arg;

    for (struct streamed_text *l = f->texts; l != NULL; l = l->next) {
        l->ends = l->ends || strcmp(l->last.index, index) == 0;
    }
}

/* Blocks an empty response before the client sees a successful finish. */
static enum doc_result inspect_edit(struct guard_inspector *f, struct doc_edit *e,
                                    struct slice json, struct buf *out)
{
    enum doc_result result;

    e->empty = f->empty.has_output ? NULL : &f->empty;
    result = doc_edit(e, json, out);
    if ((result == DOC_UNCHANGED || result == DOC_CHANGED) && f->empty.finished &&
        !f->empty.has_output) {
        f->empty.has_output = true; /* Count it only once. */
        return guard_text_check_empty(f->whole) ? result : DOC_BLOCKED;
    }
    return result;
}

/* --- synthesized events --- */

/* Repeats the last event with the rest of its text in place of its fragment. */
struct replay {
    size_t at;
    struct slice rest;
};

static bool inspect_on_replay(void *arg, const struct doc_text *t, struct buf *out)
{
    const struct replay *a = arg;

    buf_add_slice(out, t->at == a->at ? a->rest : t->text);
    return true;
}

static void inspect_write_replay(struct guard_inspector *f, struct streamed_text *l,
                                 struct slice rest)
{
    struct replay replay = {l->last.at, rest};
    struct doc_edit e = {
        .kind = DOC_EVENT, .number = f->added + 1, .on_text = inspect_on_replay, .arg = &replay};

    buf_printf(&f->out, "event: %s\ndata: ", l->last.type);
    if (doc_edit(&e, buf_slice(&l->event), &f->out) != DOC_CHANGED) {
        buf_add_slice(&f->out, buf_slice(&l->event));
    }
    buf_add_str(&f->out, "\n\n");
    f->added++;
}

/* Flushes the held bytes of the texts that have ended, or of @all texts. */
static int inspect_flush_texts(struct guard_inspector *f, bool all)
{
    struct buf rest;
    bool ok = true;

    buf_init(&rest, INSPECT_BYTES_MAX);
    for (struct streamed_text *l = f->texts; l != NULL && ok; l = l->next) {
        if (!l->held || (!all && !l->ends)) {
            continue;
        }
        buf_clear(&rest);
        ok = guard_text_feed(l->text, SLICE(""), true, &rest);
        l->held = false;
        if (l == f->content) {
            seam_stream_end(&f->seams, &rest);
        }
        if (ok && rest.n > 0 && f->dialect == DIALECT_RESPONSES) {
            inspect_write_replay(f, l, buf_slice(&rest));
        } else if (ok && rest.n > 0) {
            inspect_write_delta(f->dialect, f->head, &l->last, buf_slice(&rest), &f->out);
        }
    }
    buf_deinit(&rest);
    return ok ? 0 : Q_EPERM;
}

/* --- events --- */

/* A signature ends its reasoning, whose held end may still be redacted. */
static bool inspect_on_signature(void *arg)
{
    struct guard_inspector *f = arg;

    for (struct streamed_text *l = f->texts; l != NULL; l = l->next) {
        l->ends = l->ends || (!doc_is_content(&l->last) && !inspect_is_json(&l->last));
    }
    f->flushed = f->flushed != 0 ? f->flushed : inspect_flush_texts(f, false);
    f->after_signature = true;
    return f->owner->n_redacted != f->n_redacted;
}

static bool inspect_closes(const struct guard_inspector *f, struct slice event)
{
    struct slice type = slice_of(event.p, event.n < 80 ? event.n : 80);

    type.n = slice_find(type, '\n');
    switch (f->dialect) {
    case DIALECT_ANTHROPIC:
        return slice_search(type, SLICE("content_block_stop")) < type.n ||
               slice_search(type, SLICE("message_")) < type.n;
    case DIALECT_RESPONSES:
        return slice_search(type, SLICE(".done")) < type.n ||
               slice_search(type, SLICE("response.completed")) < type.n ||
               slice_search(type, SLICE("response.incomplete")) < type.n ||
               slice_search(type, SLICE("response.failed")) < type.n;
    case DIALECT_OPENAI:
    case DIALECT_GEMINI:
    case DIALECT_BEDROCK:
    case DIALECT_N_:
        break;
    }
    return false;
}

/* Saves the members that every OpenAI chunk repeats, for synthesized events. */
static void inspect_open(struct guard_inspector *f, struct slice json)
{
    yyjson_doc *doc;
    yyjson_val *root;
    struct jsonw w;
    struct buf b;

    f->opened = true;
    if (f->dialect != DIALECT_OPENAI || json_parse_loose_raw(json, &doc) != 0) {
        return;
    }
    root = yyjson_doc_get_root(doc);
    buf_init(&b, sizeof f->head - 1);
    jsonw_init(&w, &b);
    jsonw_obj(&w);
    jsonw_kslice(&w, "id", json_slice(yyjson_obj_get(root, "id")));
    jsonw_kslice(&w, "model", json_slice(yyjson_obj_get(root, "model")));
    if (yyjson_is_raw(yyjson_obj_get(root, "created"))) {
        jsonw_key(&w, "created");
        jsonw_raw(&w, doc_raw(yyjson_obj_get(root, "created")));
    }
    buf_add_str(&b, ",");
    if (!b.full) {
        (void)slice_copy_str(slice_of(b.p + 1, b.n - 1), f->head, sizeof f->head);
    }
    buf_deinit(&b);
    yyjson_doc_free(doc);
}

/* Processes one event. @n includes the blank line. */
static int inspect_event(struct guard_inspector *f, char *event, size_t n)
{
    struct doc_edit e = {.kind = DOC_EVENT,
                         .hide_logprobs = !f->restore,
                         .members = true,
                         .echoes = f->restore,
                         .number = f->added,
                         .on_text = inspect_on_text,
                         .on_end = inspect_on_end,
                         .on_signature = f->restore ? NULL : inspect_on_signature,
                         .arg = f};
    struct slice all = slice_of(event, n);
    enum doc_result result;
    unsigned lines = 0;
    struct buf json;
    int rv = 0;

    if (inspect_closes(f, all)) {
        rv = inspect_flush_texts(f, true);
        e.number = f->added;
    }
    f->event = events_data(event, n, &lines);
    if (rv != 0 || f->event.n == 0 || f->event.p[0] != '{') {
        rv = rv != 0 || f->event.n == 0 ? rv : inspect_flush_texts(f, true); /* [DONE] */
        buf_add_slice(&f->out, all);
        return rv;
    }
    if (!f->opened) {
        inspect_open(f, f->event);
    }
    buf_init(&json, INSPECT_BYTES_MAX);
    result = inspect_edit(f, &e, f->event, &json);
    if (result == DOC_UNCHANGED && lines > 1) {
        buf_add_slice(&json, f->event);
        result = DOC_CHANGED;
    }
    switch (f->flushed != 0 ? DOC_BLOCKED : result) {
    case DOC_UNCHANGED:
        rv = inspect_flush_texts(f, false);
        buf_add_slice(&f->out, all);
        break;
    case DOC_CHANGED:
        rv = inspect_flush_texts(f, false);
        buf_add(&f->out, event, (size_t)(f->event.p - event));
        buf_add_slice(&f->out, buf_slice(&json));
        buf_add_str(&f->out, "\n\n");
        break;
    case DOC_BLOCKED:
        rv = Q_EPERM;
        break;
    case DOC_INVALID:
        rv = Q_EPROTO;
        break;
    }
    buf_deinit(&json);
    return rv;
}

/* Processes all complete events. The end of a block waits for the start of the next one. */
static int inspect_events(struct guard_inspector *f, bool end)
{
    size_t at = 0, n;
    int rv = 0;

    while (rv == 0 && (n = events_end(f->in.p + at, f->in.n - at)) > 0) {
        char space[BLOCKS_AFTER_BYTES];
        struct slice after;
        if (f->seams.tail.n > 0 && inspect_closes(f, slice_of(f->in.p + at, n))) {
            if (!blocks_after_events(slice_of(f->in.p + at, f->in.n - at), space, &after) && !end) {
                break;
            }
            rv = seam_stream_close(&f->seams, after) ? 0 : Q_EPERM;
        }
        rv = rv != 0 ? rv : inspect_event(f, f->in.p + at, n);
        at += n;
    }
    buf_consume(&f->in, at);
    return rv;
}

/* Some clients accept a final event without its blank line, so it must be checked too. */
static int inspect_last_event(struct guard_inspector *f)
{
    if (f->restore || slice_search(buf_slice(&f->in), SLICE("data:")) == f->in.n) {
        return 0;
    }
    buf_add_str(&f->in, "\n\n");
    return f->in.full ? Q_EPROTO : inspect_events(f, true);
}

int guard_inspector_feed(struct guard_inspector *f, struct chunkq *q, bool end)
{
    size_t from = f->in.n > 0 ? f->in.n - 1 : 0;
    char *room = buf_reserve(&f->in, q->n_bytes);
    int rv = room != NULL ? 0 : Q_EPROTO;

    if (room != NULL) {
        f->in.n += chunkq_peek(q, 0, room, q->n_bytes);
        events_normalize_newlines(f->in.p + from, f->in.n - from, end);
    }
    chunkq_consume(q, q->n_bytes);
    buf_clear(&f->out);
    rv = rv != 0 ? rv : inspect_events(f, end);
    rv = rv != 0 || !end ? rv : inspect_last_event(f);
    if (rv == 0 && end) {
        rv = inspect_flush_texts(f, true);
        buf_add_slice(&f->out, buf_slice(&f->in));
        buf_clear(&f->in);
    }
    if (rv == 0 && f->out.n > 0) {
        chunkq_add_copy(q, f->out.p, f->out.n);
    }
    return rv;
}

int guard_inspector_document(struct guard_inspector *f, struct chunkq *doc)
{
    struct doc_edit e = {.kind = DOC_RESPONSE,
                         .seams = !f->restore,
                         .hide_logprobs = !f->restore,
                         .members = true,
                         .echoes = f->restore,
                         .on_text = inspect_on_text,
                         .arg = f};
    size_t n = doc->n_bytes;
    char *text = mem_alloc(n + 1);
    enum doc_result result;

    (void)chunkq_peek(doc, 0, text, n);
    buf_clear(&f->out);
    result = inspect_edit(f, &e, slice_of(text, n), &f->out);
    mem_free(text);
    if (result == DOC_CHANGED) {
        chunkq_consume(doc, n);
        chunkq_add_copy(doc, f->out.p, f->out.n);
    }
    return result == DOC_BLOCKED ? Q_EPERM : result == DOC_INVALID ? Q_EPROTO : 0;
}

#include "node/policy/guardrails/inspect.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/list.h"
#include "base/mem.h"
#include "node/policy/guardrails/doc.h"
#include "node/policy/guardrails/empty_response.h"
#include "node/policy/guardrails/events.h"

#define INSPECT_BYTES_MAX (64u << 20)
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
    struct empty_response empty; /* Starts with has_output set if no schema applies. */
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
    buf_init(&f->in, INSPECT_BYTES_MAX);
    buf_init(&f->out, INSPECT_BYTES_MAX);
    return f;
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
    buf_deinit(&f->in);
    buf_deinit(&f->out);
    mem_free(f);
}

/* --- texts --- */

static bool inspect_is_json(const struct doc_text *t)
{
    return strcmp(t->key, "arguments") == 0 || strcmp(t->key, "partial_json") == 0 ||
           strstr(t->type, "arguments") != NULL;
}

/* Returns whether @t is message content, not reasoning or tool data. */
static bool inspect_is_content(const struct doc_text *t)
{
    return !t->reasoning && !t->data && strcmp(t->type, "summary_text") != 0 &&
           strstr(t->type, "reasoning") == NULL &&
           (strcmp(t->key, "content") == 0 || strcmp(t->key, "text") == 0 ||
            (strcmp(t->key, "delta") == 0 && strstr(t->type, "output_text") != NULL));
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
        guard_text_set_content(l->text, inspect_is_content(t));
        l->next = f->texts;
        f->texts = l;
        f->n_texts++;
    }
    return l;
}

/* Some values are recognizable only by their name, as in {"password": "x"}. A value that passed on
 * its own, and is now at the end of @out, is checked again with its name in front. */
static bool inspect_with_name(struct guard_context *c, struct guard_text *text,
                              const struct doc_text *t, struct buf *out)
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
    bool ok;

    if (f->texts != NULL) {
        f->owner->chars[1] = 0;
    }
    guard_text_set_json(f->whole, inspect_is_json(t));
    guard_text_set_content(f->whole, inspect_is_content(t));
    ok = guard_text_feed(f->whole, t->text, true, out);
    if (f->texts != NULL) {
        f->owner->chars[1] = chars;
    }
    return ok && (f->restore || f->owner->n_found != found ||
                  inspect_with_name(f->owner, f->whole, t, out));
}

static bool inspect_on_text(void *arg, const struct doc_text *t, struct buf *out)
{
    struct guard_inspector *f = arg;
    struct streamed_text *l;
    size_t start = out->n;

    f->empty.has_output = f->empty.has_output || (t->text.n > 0 && inspect_is_content(t));
    if (!t->part) {
        return inspect_whole_text(f, t, out);
    }
    l = inspect_streamed_text(f, t);
    if (l == NULL || !guard_text_feed(l->text, t->text, t->ends, out)) {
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

/* Opens the objects between a choice and the text. Returns the string that closes them. */
static const char *inspect_write_parents(const struct doc_text *t, struct buf *out)
{
    if (strcmp(t->parent, "choices") == 0) {
        return "";
    }
    buf_add_str(out, "\"delta\":{");
    if (strcmp(t->parent, "function") == 0 || strcmp(t->parent, "custom") == 0) {
        buf_printf(out, "\"tool_calls\":[{\"index\":%s,\"%s\":{", t->tool[0] != 0 ? t->tool : "0",
                   t->parent);
        return "}}]}";
    }
    if (strcmp(t->parent, "function_call") == 0 || strcmp(t->parent, "audio") == 0) {
        buf_printf(out, "\"%s\":{", t->parent);
        return "}}";
    }
    if (strcmp(t->parent, "reasoning_details") == 0) {
        buf_printf(out, "\"reasoning_details\":[{\"type\":\"reasoning.%s\",", t->key);
        if (t->tool[0] != 0) {
            buf_printf(out, "\"index\":%s,", t->tool);
        }
        return "}]}";
    }
    if (strcmp(t->parent, "content") == 0) {
        buf_printf(out, "\"content\":[{\"type\":\"%s\",", t->key);
        return "}]}";
    }
    if (strcmp(t->parent, "thinking") == 0) { /* Mistral's format. */
        buf_add_str(out, "\"content\":[{\"type\":\"thinking\",\"thinking\":[{\"type\":\"text\",");
        return "}]}]}";
    }
    return "}";
}

static void inspect_write_openai(struct guard_inspector *f, const struct doc_text *t,
                                 struct jsonw *w, struct slice rest)
{
    const char *close;

    buf_printf(w->out, "data: {%s\"object\":\"%s\",\"choices\":[{\"index\":%s,", f->head,
               strcmp(t->parent, "choices") == 0 ? "text_completion" : "chat.completion.chunk",
               t->index[0] != 0 ? t->index : "0");
    close = inspect_write_parents(t, w->out);
    buf_printf(w->out, "\"%s\":", t->key);
    jsonw_slice(w, rest);
    buf_printf(w->out, "%s,\"finish_reason\":null}]}\n\n", close);
}

static void inspect_write(struct guard_inspector *f, struct streamed_text *l, struct slice rest)
{
    const struct doc_text *t = &l->last;
    struct jsonw w;

    jsonw_init(&w, &f->out);
    switch (f->dialect) {
    case DIALECT_OPENAI:
        inspect_write_openai(f, t, &w, rest);
        return;
    case DIALECT_ANTHROPIC:
        buf_printf(&f->out,
                   "event: content_block_delta\ndata: {\"type\":\"content_block_delta\","
                   "\"index\":%s,\"delta\":{\"type\":\"%s%s\",\"%s\":",
                   t->index[0] != 0 ? t->index : "0", t->type,
                   /* The block has had no delta yet. */
                   strcmp(t->type, t->key) == 0 ? "_delta" : "", t->key);
        jsonw_slice(&w, rest);
        buf_add_str(&f->out, "}}\n\n");
        return;
    case DIALECT_GEMINI:
        buf_printf(&f->out,
                   "data: {\"candidates\":[{\"index\":%s,\"content\":{\"role\":\"model\","
                   "\"parts\":[{%s\"text\":",
                   t->index[0] != 0 ? t->index : "0", t->reasoning ? "\"thought\":true," : "");
        jsonw_slice(&w, rest);
        buf_add_str(&f->out, "}]}}]}\r\n\r\n");
        return;
    case DIALECT_RESPONSES:
        inspect_write_replay(f, l, rest);
        return;
    case DIALECT_BEDROCK:
    case DIALECT_N_:
        break;
    }
    UNREACHABLE();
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
        if (ok && rest.n > 0) {
            inspect_write(f, l, buf_slice(&rest));
        }
    }
    buf_deinit(&rest);
    return ok ? 0 : Q_EPERM;
}

/* --- events --- */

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
    switch (result) {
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

/* Processes all complete events. */
static int inspect_events(struct guard_inspector *f)
{
    size_t at = 0, n;
    int rv = 0;

    while (rv == 0 && (n = events_end(f->in.p + at, f->in.n - at)) > 0) {
        rv = inspect_event(f, f->in.p + at, n);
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
    return f->in.full ? Q_EPROTO : inspect_events(f);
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
    rv = rv != 0 ? rv : inspect_events(f);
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

/* --- requests --- */

struct request_scan {
    struct guard_context *owner;
    struct guard_text *text;
};

static bool request_on_text(void *arg, const struct doc_text *t, struct buf *out)
{
    const struct request_scan *l = arg;
    unsigned found = l->owner->n_found;

    guard_text_set_json(l->text, inspect_is_json(t));
    return guard_text_check_cached(l->text, t->text, out) &&
           (l->owner->n_found != found || inspect_with_name(l->owner, l->text, t, out));
}

int inspect_request(struct guard_context *c, struct slice body, struct buf *out, char where[64])
{
    struct guard_text *text = guard_text_new(c, SPEC_ON_INPUT);
    struct request_scan scan = {c, text};
    struct doc_edit e = {
        .kind = DOC_REQUEST, .members = true, .on_text = request_on_text, .arg = &scan};
    enum doc_result result;

    if (text == NULL) {
        return 0;
    }
    result = doc_edit(&e, body, out);
    guard_text_free(text);
    memcpy(where, e.where, sizeof e.where);
    return result == DOC_BLOCKED || result == DOC_INVALID ? Q_EPERM : 0;
}

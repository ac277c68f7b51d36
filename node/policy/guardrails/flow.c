#include "node/policy/guardrails/flow.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/list.h"
#include "base/mem.h"
#include "node/policy/guardrails/doc.h"
#include "node/policy/guardrails/events.h"
#include "node/policy/guardrails/silence.h"

#define FLOW_BYTES_MAX (64u << 20)
#define FLOW_LINES_MAX 4096 /* Texts of an answer that are open at once. */
#define FLOW_NAMED_MAX 4096 /* Bytes of a value that its name may tell something about. */

/* A text that comes in parts. */
struct flow_line {
    struct flow_line *next;
    struct doc_text is; /* Its last part, without the text. */
    struct guard_text *text;
    struct buf event; /* Responses API: the last event with a part of it. */
    bool held, ends;
};
struct guard_flow {
    struct guard_case *owner;
    enum dialect dialect;
    bool undo;
    struct guard_text *whole; /* Of texts that come in one piece. */
    struct flow_line *lines;
    size_t n_lines;
    struct buf in, out;
    struct slice event; /* Its JSON, while it is looked at. */
    int64_t added;      /* Events of our own, of a stream that numbers them. */
    char head[512];     /* OpenAI: "id":..,"created":..,"model":.. */
    bool opened;
    struct silence silence; /* Broken from the start where no schema minds it. */
};

static struct guard_text *flow_text(const struct guard_flow *f)
{
    return f->undo ? guard_text_undo(f->owner) : guard_text_new(f->owner, SPEC_ON_OUTPUT);
}

struct guard_flow *guard_flow_new(struct guard_case *c, enum dialect d, bool undo)
{
    struct guard_flow *f = mem_zalloc(sizeof *f);

    f->owner = c;
    f->dialect = d;
    f->undo = undo;
    f->whole = undo && c->marks == NULL ? NULL : flow_text(f);
    if (f->whole == NULL) {
        mem_free(f);
        return NULL;
    }
    f->silence.broken = !guard_text_has_schema(f->whole);
    buf_init(&f->in, FLOW_BYTES_MAX);
    buf_init(&f->out, FLOW_BYTES_MAX);
    return f;
}

void guard_flow_free(struct guard_flow *f)
{
    struct flow_line *next;

    if (f == NULL) {
        return;
    }
    for (struct flow_line *l = f->lines; l != NULL; l = next) {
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

static bool flow_is_json(const struct doc_text *t)
{
    return strcmp(t->key, "arguments") == 0 || strcmp(t->key, "partial_json") == 0 ||
           strstr(t->type, "arguments") != NULL;
}

/* Not thoughts, and not what is for tools. */
static bool flow_is_said(const struct doc_text *t)
{
    return !t->thought && !t->data && strcmp(t->type, "summary_text") != 0 &&
           strstr(t->type, "reasoning") == NULL &&
           (strcmp(t->key, "content") == 0 || strcmp(t->key, "text") == 0 ||
            (strcmp(t->key, "delta") == 0 && strstr(t->type, "output_text") != NULL));
}

static struct flow_line *flow_line(struct guard_flow *f, const struct doc_text *t)
{
    struct flow_line *l = f->lines;

    while (l != NULL && l->is.line != t->line) {
        l = l->next;
    }
    if (l == NULL && f->n_lines < FLOW_LINES_MAX) {
        l = mem_zalloc(sizeof *l);
        l->text = flow_text(f);
        buf_init(&l->event, FLOW_BYTES_MAX);
        guard_text_is_json(l->text, flow_is_json(t));
        guard_text_is_said(l->text, flow_is_said(t));
        l->next = f->lines;
        f->lines = l;
        f->n_lines++;
    }
    return l;
}

/* {"password": "x"}: some values are known only by their names. One that has passed by itself, and
 * is the end of @out, is looked at once more behind its name. */
static bool flow_named(struct guard_case *c, struct guard_text *text, const struct doc_text *t,
                       struct buf *out)
{
    uint64_t chars[2] = {c->chars[0], c->chars[1]};
    struct buf both, left;
    size_t head;
    bool good;

    if (t->name.n == 0 || t->name.n + t->text.n > FLOW_NAMED_MAX) {
        return true;
    }
    buf_init(&both, FLOW_BYTES_MAX);
    buf_init(&left, FLOW_BYTES_MAX);
    buf_add_slice(&both, t->name);
    buf_add_str(&both, ":\"");
    head = both.n;
    buf_add_slice(&both, t->text);
    memset(c->chars, 0, sizeof chars); /* It has been counted. */
    good = guard_text_once(text, buf_slice(&both), &left);
    memcpy(c->chars, chars, sizeof chars);
    if (good && slice_starts(buf_slice(&left), slice_of(both.p, head))) {
        out->n -= t->text.n;
        buf_add(out, left.p + head, left.n - head);
    }
    buf_deinit(&both);
    buf_deinit(&left);
    return good;
}

/* In one piece: it has been counted where it came in parts, or is counted now. */
static bool flow_whole(struct guard_flow *f, const struct doc_text *t, struct buf *out)
{
    uint64_t chars = f->owner->chars[1];
    unsigned found = f->owner->n_found;
    bool good;

    if (f->lines != NULL) {
        f->owner->chars[1] = 0;
    }
    guard_text_is_json(f->whole, flow_is_json(t));
    guard_text_is_said(f->whole, flow_is_said(t));
    good = guard_text_feed(f->whole, t->text, true, out);
    if (f->lines != NULL) {
        f->owner->chars[1] = chars;
    }
    return good &&
           (f->undo || f->owner->n_found != found || flow_named(f->owner, f->whole, t, out));
}

static bool flow_on_text(void *arg, const struct doc_text *t, struct buf *out)
{
    struct guard_flow *f = arg;
    struct flow_line *l;
    size_t was = out->n;

    f->silence.broken = f->silence.broken || (t->text.n > 0 && flow_is_said(t));
    if (!t->part) {
        return flow_whole(f, t, out);
    }
    l = flow_line(f, t);
    if (l == NULL || !guard_text_feed(l->text, t->text, t->ends, out)) {
        return false;
    }
    l->is = *t;
    /* A replacement may be longer by just as much as is held. */
    l->held = !t->ends && (l->held || out->n - was != t->text.n ||
                           (out->n > was && memcmp(out->p + was, t->text.p, t->text.n) != 0));
    if (l->held && f->dialect == DIALECT_RESPONSES) {
        buf_clear(&l->event);
        buf_add_slice(&l->event, f->event);
    }
    return true;
}

static void flow_on_end(void *arg, const char *index)
{
    struct guard_flow *f = arg;

    for (struct flow_line *l = f->lines; l != NULL; l = l->next) {
        l->ends = l->ends || strcmp(l->is.index, index) == 0;
    }
}

/* An empty answer is refused before its client hears that it has ended well. */
static enum doc_is flow_edit(struct guard_flow *f, struct doc_edit *e, struct slice json,
                             struct buf *out)
{
    enum doc_is is;

    e->silence = f->silence.broken ? NULL : &f->silence;
    is = doc_edit(e, json, out);
    if ((is == DOC_SAME || is == DOC_CHANGED) && f->silence.over && !f->silence.broken) {
        f->silence.broken = true; /* It is counted once. */
        return guard_text_nothing(f->whole) ? is : DOC_REFUSED;
    }
    return is;
}

/* --- events of our own --- */

/* The last event once more, with the rest of its text. */
struct flow_again {
    size_t at;
    struct slice rest;
};

static bool flow_on_again(void *arg, const struct doc_text *t, struct buf *out)
{
    const struct flow_again *a = arg;

    buf_add_slice(out, t->at == a->at ? a->rest : t->text);
    return true;
}

static void flow_write_again(struct guard_flow *f, struct flow_line *l, struct slice rest)
{
    struct flow_again again = {l->is.at, rest};
    struct doc_edit e = {
        .kind = DOC_EVENT, .number = f->added + 1, .on_text = flow_on_again, .arg = &again};

    buf_printf(&f->out, "event: %s\ndata: ", l->is.type);
    if (doc_edit(&e, buf_slice(&l->event), &f->out) != DOC_CHANGED) {
        buf_add_slice(&f->out, buf_slice(&l->event));
    }
    buf_add_str(&f->out, "\n\n");
    f->added++;
}

/* From a choice down to the object that holds the text. Gives what closes all that. */
static const char *flow_write_holders(const struct doc_text *t, struct buf *out)
{
    if (strcmp(t->within, "choices") == 0) {
        return "";
    }
    buf_add_str(out, "\"delta\":{");
    if (strcmp(t->within, "function") == 0 || strcmp(t->within, "custom") == 0) {
        buf_printf(out, "\"tool_calls\":[{\"index\":%s,\"%s\":{", t->tool[0] != 0 ? t->tool : "0",
                   t->within);
        return "}}]}";
    }
    if (strcmp(t->within, "function_call") == 0 || strcmp(t->within, "audio") == 0) {
        buf_printf(out, "\"%s\":{", t->within);
        return "}}";
    }
    if (strcmp(t->within, "reasoning_details") == 0) {
        buf_printf(out, "\"reasoning_details\":[{\"type\":\"reasoning.%s\",", t->key);
        if (t->tool[0] != 0) {
            buf_printf(out, "\"index\":%s,", t->tool);
        }
        return "}]}";
    }
    if (strcmp(t->within, "content") == 0) {
        buf_printf(out, "\"content\":[{\"type\":\"%s\",", t->key);
        return "}]}";
    }
    if (strcmp(t->within, "thinking") == 0) { /* Mistral's. */
        buf_add_str(out, "\"content\":[{\"type\":\"thinking\",\"thinking\":[{\"type\":\"text\",");
        return "}]}]}";
    }
    return "}";
}

static void flow_write_openai(struct guard_flow *f, const struct doc_text *t, struct jsonw *w,
                              struct slice rest)
{
    const char *close;

    buf_printf(w->out, "data: {%s\"object\":\"%s\",\"choices\":[{\"index\":%s,", f->head,
               strcmp(t->within, "choices") == 0 ? "text_completion" : "chat.completion.chunk",
               t->index[0] != 0 ? t->index : "0");
    close = flow_write_holders(t, w->out);
    buf_printf(w->out, "\"%s\":", t->key);
    jsonw_slice(w, rest);
    buf_printf(w->out, "%s,\"finish_reason\":null}]}\n\n", close);
}

static void flow_write(struct guard_flow *f, struct flow_line *l, struct slice rest)
{
    const struct doc_text *t = &l->is;
    struct jsonw w;

    jsonw_init(&w, &f->out);
    switch (f->dialect) {
    case DIALECT_OPENAI:
        flow_write_openai(f, t, &w, rest);
        return;
    case DIALECT_ANTHROPIC:
        buf_printf(&f->out,
                   "event: content_block_delta\ndata: {\"type\":\"content_block_delta\","
                   "\"index\":%s,\"delta\":{\"type\":\"%s%s\",\"%s\":",
                   t->index[0] != 0 ? t->index : "0", t->type,
                   strcmp(t->type, t->key) == 0 ? "_delta" : "", /* It has only been opened. */
                   t->key);
        jsonw_slice(&w, rest);
        buf_add_str(&f->out, "}}\n\n");
        return;
    case DIALECT_GEMINI:
        buf_printf(&f->out,
                   "data: {\"candidates\":[{\"index\":%s,\"content\":{\"role\":\"model\","
                   "\"parts\":[{%s\"text\":",
                   t->index[0] != 0 ? t->index : "0", t->thought ? "\"thought\":true," : "");
        jsonw_slice(&w, rest);
        buf_add_str(&f->out, "}]}}]}\r\n\r\n");
        return;
    case DIALECT_RESPONSES:
        flow_write_again(f, l, rest);
        return;
    case DIALECT_BEDROCK:
    case DIALECT_N_:
        break;
    }
    UNREACHABLE();
}

/* What is held of texts that end. */
static int flow_end_lines(struct guard_flow *f, bool all)
{
    struct buf rest;
    bool good = true;

    buf_init(&rest, FLOW_BYTES_MAX);
    for (struct flow_line *l = f->lines; l != NULL && good; l = l->next) {
        if (!l->held || (!all && !l->ends)) {
            continue;
        }
        buf_clear(&rest);
        good = guard_text_feed(l->text, SLICE(""), true, &rest);
        l->held = false;
        if (good && rest.n > 0) {
            flow_write(f, l, buf_slice(&rest));
        }
    }
    buf_deinit(&rest);
    return good ? 0 : Q_EPERM;
}

/* --- events --- */

static bool flow_closes(const struct guard_flow *f, struct slice event)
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

/* OpenAI: what all its events say of the answer. */
static void flow_open(struct guard_flow *f, struct slice json)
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

/* [event, event + n) with its empty line. */
static int flow_event(struct guard_flow *f, char *event, size_t n)
{
    struct doc_edit e = {.kind = DOC_EVENT,
                         .hide_tokens = !f->undo,
                         .members = true,
                         .echoes = f->undo,
                         .number = f->added,
                         .on_text = flow_on_text,
                         .on_end = flow_on_end,
                         .arg = f};
    struct slice all = slice_of(event, n);
    enum doc_is is;
    unsigned lines = 0;
    struct buf json;
    int rv = 0;

    if (flow_closes(f, all)) {
        rv = flow_end_lines(f, true);
        e.number = f->added;
    }
    f->event = events_data(event, n, &lines);
    if (rv != 0 || f->event.n == 0 || f->event.p[0] != '{') {
        rv = rv != 0 || f->event.n == 0 ? rv : flow_end_lines(f, true); /* [DONE] */
        buf_add_slice(&f->out, all);
        return rv;
    }
    if (!f->opened) {
        flow_open(f, f->event);
    }
    buf_init(&json, FLOW_BYTES_MAX);
    is = flow_edit(f, &e, f->event, &json);
    if (is == DOC_SAME && lines > 1) {
        buf_add_slice(&json, f->event);
        is = DOC_CHANGED;
    }
    switch (is) {
    case DOC_SAME:
        rv = flow_end_lines(f, false);
        buf_add_slice(&f->out, all);
        break;
    case DOC_CHANGED:
        rv = flow_end_lines(f, false);
        buf_add(&f->out, event, (size_t)(f->event.p - event));
        buf_add_slice(&f->out, buf_slice(&json));
        buf_add_str(&f->out, "\n\n");
        break;
    case DOC_REFUSED:
        rv = Q_EPERM;
        break;
    case DOC_ODD:
        rv = Q_EPROTO;
        break;
    }
    buf_deinit(&json);
    return rv;
}

/* All that have come whole. */
static int flow_events(struct guard_flow *f)
{
    size_t at = 0, n;
    int rv = 0;

    while (rv == 0 && (n = events_end(f->in.p + at, f->in.n - at)) > 0) {
        rv = flow_event(f, f->in.p + at, n);
        at += n;
    }
    buf_consume(&f->in, at);
    return rv;
}

/* Some clients read a last event that lacks its empty line. */
static int flow_last_event(struct guard_flow *f)
{
    if (f->undo || slice_search(buf_slice(&f->in), SLICE("data:")) == f->in.n) {
        return 0;
    }
    buf_add_str(&f->in, "\n\n");
    return f->in.full ? Q_EPROTO : flow_events(f);
}

int guard_flow_feed(struct guard_flow *f, struct chunkq *q, bool end)
{
    size_t from = f->in.n > 0 ? f->in.n - 1 : 0;
    char *room = buf_reserve(&f->in, q->n_bytes);
    int rv = room != NULL ? 0 : Q_EPROTO;

    if (room != NULL) {
        f->in.n += chunkq_peek(q, 0, room, q->n_bytes);
        events_mend(f->in.p + from, f->in.n - from, end);
    }
    chunkq_consume(q, q->n_bytes);
    buf_clear(&f->out);
    rv = rv != 0 ? rv : flow_events(f);
    rv = rv != 0 || !end ? rv : flow_last_event(f);
    if (rv == 0 && end) {
        rv = flow_end_lines(f, true);
        buf_add_slice(&f->out, buf_slice(&f->in));
        buf_clear(&f->in);
    }
    if (rv == 0 && f->out.n > 0) {
        chunkq_add_copy(q, f->out.p, f->out.n);
    }
    return rv;
}

int guard_flow_whole(struct guard_flow *f, struct chunkq *doc)
{
    struct doc_edit e = {.kind = DOC_ANSWER,
                         .hide_tokens = !f->undo,
                         .members = true,
                         .echoes = f->undo,
                         .on_text = flow_on_text,
                         .arg = f};
    size_t n = doc->n_bytes;
    char *text = mem_alloc(n + 1);
    enum doc_is is;

    (void)chunkq_peek(doc, 0, text, n);
    buf_clear(&f->out);
    is = flow_edit(f, &e, slice_of(text, n), &f->out);
    mem_free(text);
    if (is == DOC_CHANGED) {
        chunkq_consume(doc, n);
        chunkq_add_copy(doc, f->out.p, f->out.n);
    }
    return is == DOC_REFUSED ? Q_EPERM : is == DOC_ODD ? Q_EPROTO : 0;
}

/* --- requests --- */

struct request_look {
    struct guard_case *owner;
    struct guard_text *text;
};

static bool request_on_text(void *arg, const struct doc_text *t, struct buf *out)
{
    const struct request_look *l = arg;
    unsigned found = l->owner->n_found;

    guard_text_is_json(l->text, flow_is_json(t));
    return guard_text_once(l->text, t->text, out) &&
           (l->owner->n_found != found || flow_named(l->owner, l->text, t, out));
}

int guard_request(struct guard_case *c, struct slice body, struct buf *out, char where[64])
{
    struct guard_text *text = guard_text_new(c, SPEC_ON_INPUT);
    struct request_look look = {c, text};
    struct doc_edit e = {
        .kind = DOC_REQUEST, .members = true, .on_text = request_on_text, .arg = &look};
    enum doc_is is;

    if (text == NULL) {
        return 0;
    }
    is = doc_edit(&e, body, out);
    guard_text_free(text);
    memcpy(where, e.where, sizeof e.where);
    return is == DOC_REFUSED || is == DOC_ODD ? Q_EPERM : 0;
}

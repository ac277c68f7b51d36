/* Records which tools the responses to coding agents call: their names, never their arguments. It
 * reads the response in the client's dialect, so the names are the client's. */
#include <ctype.h>
#include <string.h>

#include "base/body/bulk.h"
#include "base/http/sse.h"
#include "base/thresholds.h"
#include "node/filters/filters.h"
#include "node/llm/dialect/dialog.h"
#include "node/pipeline/attempt/attempt.h"

#define TOOL_NAMES_MAX 32

struct tool_names {
    struct req *req;
    bool is_stream;
    /* The unfinished line of a stream, or the whole of another response. */
    struct body_incoming pending;
    struct sse events;
    bool is_long; /* Only then is @pending abridged. */
    struct slice names[TOOL_NAMES_MAX];
    size_t n;
};

static void tool_names_add(struct tool_names *t, struct slice name)
{
    bool is_new = name.n > 0 && name.n <= NAME_BYTES_MAX && t->n < TOOL_NAMES_MAX;

    for (size_t i = 0; i < name.n && is_new; i++) {
        is_new = isalnum((unsigned char)name.p[i]) || slice_find(SLICE("_-.:/"), name.p[i]) < 5;
    }
    for (size_t i = 0; i < t->n && is_new; i++) {
        is_new = !slice_eq(t->names[i], name);
    }
    if (is_new) {
        t->names[t->n++] = arena_slice(t->req->arena, name);
    }
}

static bool tool_names_find(void *t, yyjson_val *v)
{
    static const char *const calls[] = {"function", "custom", "functionCall"};

    if (dialog_kind_of_type(json_slice(yyjson_obj_get(v, "type"))) == DIALOG_CALL) {
        tool_names_add(t, json_slice(yyjson_obj_get(v, "name")));
    }
    for (size_t i = 0; i < ARRAY_LEN(calls); i++) {
        tool_names_add(t, json_slice(yyjson_obj_get(yyjson_obj_get(v, calls[i]), "name")));
    }
    return true;
}

static void tool_names_read(struct tool_names *t, struct slice json)
{
    yyjson_doc *doc = NULL;

    if (body_may_have(body_of_text(json), "name") && json_parse_loose_raw(json, &doc) == 0) {
        dialog_walk(yyjson_doc_get_root(doc), tool_names_find, t);
    }
    yyjson_doc_free(doc);
}

static void tool_names_on_event(void *arg, const struct sse_event *e)
{
    if (!e->is_comment) {
        tool_names_read(arg, e->data);
    }
}

/* Passes on the pending line of a stream, or reads the whole of another response. */
static void tool_names_flush(struct tool_names *t)
{
    struct buf *text = &t->pending.text;

    if (t->is_stream) {
        buf_add_u8(text, '\n');
        (void)sse_feed(&t->events, text->p, text->n, tool_names_on_event, t);
    } else if (text->n > 0) {
        tool_names_read(t, buf_slice(text));
    }
    buf_clear(text);
    t->is_long = false;
}

/* Most events are short, and a plain copy of them is cheaper than an abridged one. */
static void tool_names_append(struct tool_names *t, struct slice more)
{
    if (!t->is_long && t->pending.text.n + more.n > THRESHOLD_PARSE_BYTES) {
        struct buf plain = t->pending.text;
        t->is_long = true;
        t->pending = (struct body_incoming){0};
        buf_init(&t->pending.text, plain.cap);
        body_incoming_add(&t->pending, buf_slice(&plain));
        buf_deinit(&plain);
    }
    if (t->is_long) {
        body_incoming_add(&t->pending, more);
    } else {
        buf_add_slice(&t->pending.text, more);
    }
}

/* This hook edits nothing, but it runs on another thread if the response is large. */
static void tool_names_output(void *state, struct chunkq *q, enum filter_output part)
{
    struct tool_names *t = state;

    for (const struct chunk *c = q->first; c != NULL; c = c->next) {
        struct slice rest = slice_of(c->p, c->n);
        size_t end;
        while (t->is_stream && (end = slice_find(rest, '\n')) < rest.n) {
            tool_names_append(t, slice_of(rest.p, end));
            tool_names_flush(t);
            rest = slice_of(rest.p + end + 1, rest.n - end - 1);
        }
        tool_names_append(t, rest);
    }
    if (part != OUTPUT_PART) {
        tool_names_flush(t);
    }
}

static void tool_names_document(void *state, struct body_document *doc)
{
    if (body_document_is_parsed(doc) || body_may_have(body_of_chunks(doc->bytes), "name")) {
        dialog_walk(body_document_root(doc), tool_names_find, state);
    }
}

static void tool_names_end(void *state)
{
    struct tool_names *t = state;
    struct jsonw w;
    struct buf list;

    buf_deinit(&t->pending.text);
    sse_deinit(&t->events);
    if (t->n == 0) {
        return;
    }
    buf_init(&list, TOOL_NAMES_MAX * (NAME_BYTES_MAX + 4));
    jsonw_init(&w, &list);
    jsonw_arr(&w);
    for (size_t i = 0; i < t->n; i++) {
        jsonw_slice(&w, t->names[i]);
    }
    jsonw_arr_end(&w);
    t->req->log.tools = arena_slice(t->req->arena, buf_slice(&list));
    buf_deinit(&list);
}

static void tool_names_begin(struct attempt *a)
{
    struct tool_names *t;

    if (a->req->caller.agent == NULL || a->worker->rows.to == NULL || !call_is_chat(a->call) ||
        filter_state(a->req, &tool_names_filter) != NULL) {
        return;
    }
    t = filter_attach(a->req, &tool_names_filter, sizeof *t);
    t->req = a->req;
    t->is_stream = a->stream;
    buf_init(&t->pending.text, SSE_EVENT_BYTES_MAX);
    sse_init(&t->events, UPSTREAM_JSON_BYTES_MAX);
}

const struct filter tool_names_filter = {"tool_names",
                                         .send = tool_names_begin,
                                         .output = tool_names_output,
                                         .document = tool_names_document,
                                         .stage = STAGE_READ,
                                         .end = tool_names_end};

/* Captures the text of a response for teams that record content, up to just over the size that a
 * row holds, so that the row is marked as cut.
 *
 * It reads what the client is about to get, before redacted values are restored. A translated JSON
 * response keeps the provider's format, unless a guardrail can redact it. */
#include <stdlib.h>

#include "base/check.h"
#include "base/http/sse.h"
#include "node/filters/filters.h"
#include "node/filters/guardrails.h"
#include "node/llm/dialect/dialog.h"
#include "node/llm/dialect/shape.h"
#include "node/pipeline/attempt/attempt.h"
#include "node/pipeline/request/egress.h"

#define CAPTURE_ESCAPE_BYTES 6 /* The most that one byte takes in a JSON string. */

/* What an event has added to the record. */
enum capture_added { CAPTURE_NOTHING, CAPTURE_ONE_TEXT, CAPTURE_MORE };

struct capture {
    struct req *req;
    struct req_output output; /* The joined texts of a stream, or else the document's blocks. */
    size_t whole_bytes_max;
    struct sse events;
    struct slice data;        /* Of the event that is being read. */
    enum capture_added added; /* By that event. */
    struct shape_gaps gaps;   /* What may differ in an event like it. */
    struct shape shape;       /* Of the last event, if that added one text. Most events have it. */
};

/* --- the texts of an event, without reasoning --- */

/* A text keeps its escapes, because a surrogate pair can be split between events. */
static void capture_add_escaped(struct capture *c, struct slice string)
{
    struct buf *to = &c->output.escaped;
    const size_t room = to->cap - to->n;

    if (string.n > 2) {
        buf_add(to, string.p + 1, string.n - 2 < room ? string.n - 2 : room);
        c->added = c->added == CAPTURE_NOTHING ? CAPTURE_ONE_TEXT : CAPTURE_MORE;
    }
}

static void capture_add_text(struct capture *c, struct body v)
{
    if (body_type(v) == BODY_STRING) {
        capture_add_escaped(c, slice_of(c->data.p + body_offset(v), body_size(v)));
        if (body_size(v) > 2) {
            shape_gap_add(&c->gaps, SHAPE_TEXT, body_offset(v) + 1);
        }
    }
}

/* Adds arguments that are an object, as compact JSON. */
static void capture_add_object(struct capture *c, struct slice json)
{
    yyjson_doc *doc = NULL;
    struct buf quoted;
    struct jsonw w;
    char *compact;

    (void)json_parse_loose_raw(json, &doc);
    compact = yyjson_write(doc, YYJSON_WRITE_ALLOW_INVALID_UNICODE, NULL);
    buf_init(&quoted, INT32_MAX);
    jsonw_init(&w, &quoted);
    jsonw_str(&w, compact != NULL ? compact : "");
    capture_add_escaped(c, buf_slice(&quoted));
    c->added = CAPTURE_MORE;
    buf_deinit(&quoted);
    free(compact);
    yyjson_doc_free(doc);
}

static void capture_add_name(struct capture *c, struct body name)
{
    struct buf *to = &c->output.escaped;

    if (body_type(name) == BODY_STRING && !body_is(name, SLICE(""))) {
        buf_add_str(to, to->n > 0 ? "\\n" : ""); /* Each tool call gets its own line. */
        capture_add_text(c, name);
        buf_add_str(to, ": ");
        c->added = CAPTURE_MORE;
    }
}

static void capture_add_part(void *capture, const struct dialog_part *p)
{
    struct capture *c = capture;
    const struct body v = dialog_content(p);

    if (p->kind == DIALOG_CALL) {
        capture_add_name(c, dialog_name(p));
    }
    if (p->kind == DIALOG_CALL && body_type(v) == BODY_OBJECT) {
        capture_add_object(c, slice_of(c->data.p + body_offset(v), body_size(v)));
    } else if (p->kind == DIALOG_CALL || p->kind == DIALOG_TEXT) {
        capture_add_text(c, v);
    }
}

/* The `delta` of the Responses API is a string, and that of Anthropic and Bedrock an object. */
static void capture_add_delta(struct capture *c, struct body delta)
{
    if (body_type(delta) == BODY_OBJECT) {
        capture_add_text(c, body_get(delta, "text"));
        capture_add_text(c, body_get(delta, "partial_json"));
        capture_add_text(c, body_get(delta, "toolUse.input"));
    } else if (!body_starts(body_get(body_of_text(c->data), "type"), SLICE("response.reasoning"))) {
        capture_add_text(c, delta);
    }
}

static void capture_parse_event(struct capture *c, const struct sse_event *e)
{
    struct body_iter it, list;

    for (body_iter_init(&it, body_of_text(e->data)); body_next(&it);) {
        if (slice_eq(it.key, SLICE("delta"))) {
            capture_add_delta(c, it.value);
        } else if (slice_eq(it.key, SLICE("content_block"))) {
            capture_add_text(c, body_get(it.value, "text"));
            capture_add_name(c, body_get(it.value, "name")); /* Its input follows in deltas. */
        } else if (slice_eq(it.key, SLICE("item"))) {        /* So do the arguments of this call. */
            if (slice_eq(e->event, SLICE("response.output_item.added"))) {
                capture_add_name(c, body_get(it.value, "name"));
            }
        } else if (slice_eq(it.key, SLICE("sequence_number"))) {
            shape_gap_add(&c->gaps, SHAPE_DIGITS, body_offset(it.value));
        } else if (slice_eq(it.key, SLICE("obfuscation")) && body_type(it.value) == BODY_STRING) {
            shape_gap_add(&c->gaps, SHAPE_STRING, body_offset(it.value) + 1);
        } else if (slice_eq(it.key, SLICE("choices")) || slice_eq(it.key, SLICE("candidates"))) {
            for (body_iter_init(&list, it.value); body_next(&list);) {
                const struct body message = dialog_member(list.value, "delta content");
                capture_add_text(c, body_get(list.value, "text"));
                capture_add_text(c, body_get(message, "audio.transcript"));
                dialog_each_field(message, capture_add_part, c);
            }
        }
    }
}

static void capture_on_event(void *arg, const struct sse_event *e)
{
    struct capture *c = arg;
    struct slice text;

    if (e->is_comment || c->output.escaped.n == c->output.escaped.cap) {
        return;
    }
    if (c->shape.n > 0 && e->data.n > 0 &&
        shape_match(&c->shape, e->data, &text, NULL) == e->data.n) {
        capture_add_escaped(c, slice_widen(text, 1, 1));
        return;
    }
    c->data = e->data;
    c->added = CAPTURE_NOTHING;
    c->gaps.n = c->shape.n = 0;
    capture_parse_event(c, e);
    if (c->added == CAPTURE_ONE_TEXT) {
        shape_learn(&c->shape, e->data, &c->gaps);
    }
}

/* --- the filter: its output hooks may run on another thread --- */

static void capture_on_output(void *state, struct chunkq *q, enum filter_output part)
{
    struct capture *c = state;
    const struct attempt *a = call_of(c->req)->attempt;

    (void)part;
    for (const struct chunk *k = q->first; k != NULL && a->stream && !a->relay.raw; k = k->next) {
        (void)sse_feed(&c->events, k->p, k->n, capture_on_event, c);
    }
}

static void capture_on_document(void *state, struct body_document *doc)
{
    struct capture *c = state;
    const struct attempt_relay *relay = &call_of(c->req)->attempt->relay;
    const struct chunkq *from = relay->keeps_untranslated ? &relay->untranslated : doc->bytes;
    const size_t n = from->n_bytes;

    chunkq_share_range(&c->output.plain, from, 0, n < c->whole_bytes_max ? n : c->whole_bytes_max);
}

static void capture_end(void *state)
{
    struct capture *c = state;

    sse_deinit(&c->events);
    req_output_deinit(&c->req->log.output);
    c->req->log.output = c->output;
}

static void capture_attach(struct req *r)
{
    const size_t limit = ROW_LONG_TEXT_BYTES_MAX;
    struct capture *c = filter_attach(r, &content_capture_filter, sizeof *c);

    c->req = r;
    buf_init_incoming(&c->output.escaped, CAPTURE_ESCAPE_BYTES * (limit + 2));
    c->whole_bytes_max = limit + 1;
    sse_init(&c->events, UPSTREAM_JSON_BYTES_MAX);
    r->log.with_content = r->log.is_output_checked = true;
    r->log.is_own_list = call_of(r)->lists_objects;
}

static void capture_begin(struct attempt *a)
{
    const struct view_team *team;

    if (a->worker->rows.to == NULL) {
        return;
    }
    team = view_team_find(a->req->view, a->req->caller.key);
    if (team == NULL || !team->record_content || !egress_may_record(a->req, team)) {
        return;
    }
    a->relay.hold_document = true;
    a->relay.keeps_untranslated =
        a->translation.translator != NULL && !guardrails_filter_redacts_output(a);
    if (filter_state(a->req, &content_capture_filter) == NULL) {
        capture_attach(a->req);
    }
    if (a->relay.keeps_untranslated || !guardrails_filter_checks_for_team(a, team->name)) {
        a->req->log.is_output_checked = false;
    }
}

const struct filter content_capture_filter = {
    "content_capture",           .send = capture_begin,
    .output = capture_on_output, .document = capture_on_document,
    .stage = STAGE_READ,         .end = capture_end};

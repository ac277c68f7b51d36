/* Captures the text of a response for teams that record content, up to just over the size that a
 * row holds, so that the row is marked as cut. It sees the provider's own output, before
 * guardrails restore redacted values. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "node/filters/filters.h"
#include "node/pipeline/attempt/attempt.h"

#define CAPTURE_AROUND_BYTES 256
#define CAPTURE_ESCAPE_BYTES 6 /* The most that one byte takes in a JSON string. */

struct capture {
    struct attempt *attempt;
    struct chat_observer observer;
    struct req_output output; /* The joined texts of a stream, or else the document's blocks. */
    size_t whole_bytes_max;
};

static void capture_add(struct buf *to, const struct chunkq *from, size_t at, size_t end)
{
    size_t room = to->cap - to->n, n = end - at < room ? end - at : room;
    char *p = n > 0 ? buf_reserve(to, n) : NULL;

    if (p != NULL) {
        to->n += chunkq_peek(from, at, p, n);
    }
}

/* Whether the event's text is reasoning, a stop reason or part of a tool call, judging by its key
 * and its surroundings. */
static bool capture_is_aside(const struct chat_event *e)
{
    static const char *const keys[] = {
        "\"stop_reason\":", "\"thinking\":", "\"reasoning\":", "\"reasoning_content\":"};
    static const char *const marks[] = {"\"response.reasoning",  "\"reasoningContent\"",
                                        "\"redacted_thinking\"", "\"thought\":true",
                                        "\"thought\": true",     "\"functionCall\""};
    size_t before = e->text_at < CAPTURE_AROUND_BYTES ? e->text_at : CAPTURE_AROUND_BYTES;
    char around[2 * CAPTURE_AROUND_BYTES];
    size_t n = chunkq_peek(e->bytes, e->text_at - before, around, before);
    struct slice key = slice_trim(slice_of(around, n > 0 ? n - 1 : 0));
    bool aside = false;

    n += chunkq_peek(e->bytes, e->text_end, around + n, CAPTURE_AROUND_BYTES);
    for (size_t i = 0; i < ARRAY_LEN(keys) && !aside; i++) {
        aside = slice_ends(key, slice_str(keys[i]));
    }
    for (size_t i = 0; i < ARRAY_LEN(marks) && !aside; i++) {
        aside = slice_search(slice_of(around, n), slice_str(marks[i])) < n;
    }
    return aside;
}

/* Adds a string, or the JSON of any other value. */
static void capture_add_value(struct buf *to, yyjson_val *v)
{
    char *json = yyjson_is_ctn(v) ? yyjson_val_write(v, 0, NULL) : NULL;
    size_t room = to->cap - to->n;
    struct buf quoted;
    struct jsonw w;

    buf_init(&quoted, 8 * SSE_EVENT_BYTES_MAX);
    jsonw_init(&w, &quoted);
    jsonw_slice(&w, json != NULL ? slice_str(json) : json_slice(v));
    buf_add(to, quoted.p + 1, quoted.n - 2 < room ? quoted.n - 2 : room);
    buf_deinit(&quoted);
    free(json);
}

static void capture_add_call(struct buf *to, yyjson_val *tool, const char *arguments)
{
    yyjson_val *name = yyjson_obj_get(tool, "name");

    if (yyjson_get_len(name) > 0) { /* Each tool call gets its own line. */
        buf_add_str(to, to->n > 0 ? "\\n" : "");
        capture_add_value(to, name);
        buf_add_str(to, ": ");
    }
    capture_add_value(to, yyjson_obj_get(tool, arguments));
}

static void capture_add_parts(struct buf *to, yyjson_val *event)
{
    yyjson_val *delta = yyjson_ptr_get(event, "/choices/0/delta"), *one;
    yyjson_val *calls = yyjson_obj_get(delta, "tool_calls");
    yyjson_val *parts = yyjson_ptr_get(event, "/candidates/0/content/parts");
    size_t i, n;

    capture_add_value(to, yyjson_obj_get(delta, "content"));
    yyjson_arr_foreach(calls, i, n, one)
    {
        capture_add_call(to, yyjson_obj_get(one, "function"), "arguments");
    }
    yyjson_arr_foreach(parts, i, n, one)
    {
        if (!yyjson_is_true(yyjson_obj_get(one, "thought"))) {
            capture_add_value(to, yyjson_obj_get(one, "text"));
            capture_add_call(to, yyjson_obj_get(one, "functionCall"), "args");
        }
    }
}

/* An OpenAI or Gemini event can hold several texts. */
static void capture_add_event(struct buf *to, const struct chunkq *bytes)
{
    struct buf event;
    yyjson_doc *doc;
    size_t at;

    buf_init(&event, SSE_EVENT_BYTES_MAX);
    capture_add(&event, bytes, 0, bytes->n_bytes);
    at = slice_find(buf_slice(&event), '{');
    if (at < event.n && json_parse_loose(slice_of(event.p + at, event.n - at), &doc) == 0) {
        capture_add_parts(to, yyjson_doc_get_root(doc));
        yyjson_doc_free(doc);
    }
    buf_deinit(&event);
}

static void capture_add_text(struct buf *to, const struct chat_event *e)
{
    char key[sizeof "\"name\": " - 1];
    size_t n = e->text_at > sizeof key
                   ? chunkq_peek(e->bytes, e->text_at - sizeof key - 1, key, sizeof key)
                   : 0;
    bool names_tool = slice_ends(slice_trim(slice_of(key, n)), SLICE("\"name\":"));

    buf_add_str(to, names_tool && to->n > 0 ? "\\n" : "");
    capture_add(to, e->bytes, e->text_at, e->text_end);
    buf_add_str(to, names_tool ? ": " : "");
}

static void capture_document(struct capture *l, const struct chunkq *doc)
{
    const size_t n = doc->n_bytes < l->whole_bytes_max ? doc->n_bytes : l->whole_bytes_max;

    chunkq_deinit(&l->output.plain);
    chunkq_share_range(&l->output.plain, doc, 0, n);
}

static int capture_on_event(struct chat_observer *o, struct chat_event *e)
{
    struct capture *l = CONTAINER_OF(o, struct capture, observer);

    if (e->text_end > e->text_at && !capture_is_aside(e)) {
        capture_add_text(&l->output.escaped, e);
    } else if ((e->found & CHAT_WHOLE) != 0) {
        capture_document(l, e->bytes);
    } else if (l->output.escaped.n < l->output.escaped.cap) {
        capture_add_event(&l->output.escaped, e->bytes);
    }
    return 0;
}

static void capture_end(void *state)
{
    struct capture *l = state;
    struct req *r = l->attempt->req;

    if (r == NULL) { /* The log entry has already been written. */
        req_output_deinit(&l->output);
    } else {
        req_output_deinit(&r->log.output);
        r->log.output = l->output;
    }
}

static const struct response_filter capture_response_filter = {.end = capture_end};

static void capture_begin(struct attempt *a)
{
    const struct view_team *team;
    struct capture *l;
    size_t limit;

    if (a->worker->rows.to == NULL) {
        return;
    }
    team = view_team_find(a->req->view, a->req->caller.key);
    if (team == NULL || !team->record_content) {
        return;
    }
    a->req->log.with_content = true;
    l = response_filter_add(a, &capture_response_filter, sizeof *l);
    l->attempt = a;
    limit = view_feature_level(a->req->view) >= ROW_LEVEL_LONG ? ROW_LONG_TEXT_BYTES_MAX
                                                               : ROW_TEXT_BYTES_MAX;
    buf_init_incoming(&l->output.escaped, CAPTURE_ESCAPE_BYTES * (limit + 2));
    l->whole_bytes_max = limit + 1;
    l->observer =
        (struct chat_observer){.wants = CHAT_OUTPUT | CHAT_WHOLE, .on_event = capture_on_event};
    chat_answer_observe(a->relay.parser, &l->observer);
}

const struct filter content_capture_filter = {"content_capture", .send = capture_begin};

/* Follows what a client has seen of a stream. Whatever is not known to be reasoning is an answer.
 * An error event changes nothing, because it may be withheld. */
#include "node/llm/translate/seam/seam_i.h"

#include "base/limits.h"
#include "base/mem.h"

constexpr size_t SEAM_ID_BYTES_MAX = 512;
constexpr size_t SEAM_KEPT_BYTES_MAX = 2u << 20; /* A stream with more is not restarted. */

bool seam_may_reason(enum dialect d, const struct chunkq *events)
{
    static const char *const marks[DIALECT_N_] = {[DIALECT_OPENAI] = "reasoning*",
                                                  [DIALECT_ANTHROPIC] = "*thinking",
                                                  [DIALECT_RESPONSES] = "reasoning",
                                                  [DIALECT_GEMINI] = "thought"};

    return body_may_have(body_of_chunks(events), marks[d]);
}

struct seam *seam_new(enum dialect d, struct slice request_id, bool follows_calls)
{
    struct seam *s = mem_zalloc(sizeof *s);

    s->dialect = d;
    s->request_id = request_id;
    s->follows_calls = follows_calls;
    sse_init(&s->events, UPSTREAM_JSON_BYTES_MAX);
    buf_init(&s->id, SEAM_ID_BYTES_MAX);
    buf_init(&s->second_id, SEAM_ID_BYTES_MAX);
    buf_init(&s->item_id, SEAM_ID_BYTES_MAX);
    buf_init(&s->items, SEAM_KEPT_BYTES_MAX);
    buf_init(&s->lists[SEAM_SUMMARY], SEAM_KEPT_BYTES_MAX);
    buf_init(&s->lists[SEAM_CONTENT], SEAM_KEPT_BYTES_MAX);
    buf_init(&s->part.text, SEAM_KEPT_BYTES_MAX);
    buf_init(&s->out, INT32_MAX);
    return s;
}

void seam_free(struct seam *s)
{
    if (s == NULL) {
        return;
    }
    sse_deinit(&s->events);
    buf_deinit(&s->id);
    buf_deinit(&s->second_id);
    buf_deinit(&s->item_id);
    buf_deinit(&s->items);
    buf_deinit(&s->lists[SEAM_SUMMARY]);
    buf_deinit(&s->lists[SEAM_CONTENT]);
    buf_deinit(&s->part.text);
    buf_deinit(&s->out);
    mem_free(s);
}

/* --- all dialects --- */

static void seam_advance(struct seam *s, enum seam_stage to)
{
    if (to > s->stage) {
        s->stage = s->follows_calls ? to : SEAM_UNSAFE;
    }
}

/* Whether what is read may yet be needed for a restart. */
static bool seam_keeps(const struct seam *s)
{
    return s->stage == SEAM_REASONING && !s->is_restarted;
}

static void seam_keep(struct seam *s, struct buf *to, struct slice text)
{
    buf_add_slice(to, text);
    if (to->full) {
        seam_advance(s, SEAM_ANSWER);
    }
}

static bool seam_has_content(struct body v)
{
    return body_type(v) == BODY_STRING ? body_size(v) > 2 : body_count(v) > 0;
}

static void seam_note_id(struct seam *s, struct body id)
{
    if (s->id.n == 0 && seam_keeps(s) && body_type(id) == BODY_STRING && seam_has_content(id)) {
        seam_keep(s, &s->id, seam_json(s, id));
    }
}

static void seam_note_index(struct seam *s, struct body v)
{
    uint64_t index;

    if (body_u64(v, UINT32_MAX, &index) && index >= s->n_blocks) {
        s->n_blocks = index + 1;
    }
}

static void seam_scan_arguments(void *arg, struct slice piece)
{
    struct seam_arguments *a = arg;

    for (size_t i = 0; i < piece.n; i++) {
        const char c = piece.p[i];

        if (a->in_string) {
            a->in_string = c != '"' || a->is_escaped;
            a->is_escaped = c == '\\' && !a->is_escaped;
        } else if (c == '"') {
            a->in_string = true;
        } else if (c == '{') {
            a->depth++;
        } else if (c == '}' && a->depth > 0 && --a->depth == 0) {
            a->is_complete = true;
        }
    }
}

/* An output limit also closes the block of a call, so only the arguments show if it is complete. */
static void seam_read_arguments(struct seam *s, struct body text)
{
    body_string_each(text, seam_scan_arguments, &s->arguments);
    seam_advance(s, s->arguments.is_complete || body_type(text) == BODY_OBJECT ? SEAM_UNSAFE
                                                                               : SEAM_ANSWER);
}

/* --- Messages --- */

static void seam_open_block(struct seam *s, struct body event)
{
    const struct body block = body_get(event, "content_block"), type = body_get(block, "type");

    seam_note_index(s, body_get(event, "index"));
    if (body_is(type, SLICE("thinking"))) {
        s->open = SEAM_THINKING;
    } else if (body_is(type, SLICE("redacted_thinking"))) {
        s->open = SEAM_SIGNED;
    } else {
        s->open = body_is_given(body_get(block, "input")) ? SEAM_CALL : SEAM_TEXT;
        seam_advance(s, body_count(body_get(block, "input")) > 0 ? SEAM_UNSAFE : SEAM_ANSWER);
    }
}

static void seam_read_messages(struct seam *s, struct slice type, struct body event)
{
    if (slice_eq(type, SLICE("content_block_delta"))) {
        if (s->open == SEAM_CALL) {
            seam_read_arguments(s, body_get(event, "delta.partial_json"));
        } else if (s->open == SEAM_THINKING &&
                   body_is(body_get(event, "delta.type"), SLICE("signature_delta"))) {
            s->open = SEAM_SIGNED;
        } else if (s->open == SEAM_NOTHING) {
            seam_advance(s, SEAM_UNSAFE);
        }
    } else if (slice_eq(type, SLICE("content_block_start"))) {
        seam_open_block(s, event);
    } else if (slice_eq(type, SLICE("content_block_stop"))) {
        if (s->open == SEAM_CALL && s->arguments.depth == 0) { /* It has no arguments. */
            seam_advance(s, SEAM_UNSAFE);
        }
        s->open = SEAM_NOTHING;
    } else if (slice_eq(type, SLICE("message_delta")) || slice_eq(type, SLICE("message_stop"))) {
        seam_advance(s, SEAM_ANSWER);
    }
}

/* --- Chat Completions --- */

static void seam_read_calls(struct seam *s, struct body calls)
{
    struct body_iter it;

    for (body_iter_init(&it, calls); body_next(&it);) {
        const struct body function = body_get(it.value, "function");
        uint64_t index = it.no;

        (void)body_u64(body_get(it.value, "index"), UINT32_MAX, &index);
        if (index > 0 || !body_is_given(function)) { /* Free text has no visible end. */
            seam_advance(s, SEAM_UNSAFE);
        }
        seam_read_arguments(s, body_get(function, "arguments"));
    }
}

static void seam_read_delta(struct seam *s, struct body delta, struct shape_gaps *gaps)
{
    struct body_iter it, list;

    for (body_iter_init(&it, delta); body_next(&it);) {
        if (!seam_has_content(it.value) || slice_eq(it.key, SLICE("role"))) {
            continue;
        }
        if (slice_eq(it.key, SLICE("reasoning_details"))) {
            for (body_iter_init(&list, it.value); body_next(&list);) {
                seam_note_index(s, body_get(list.value, "index"));
            }
        } else if (slice_eq(it.key, SLICE("tool_calls"))) {
            seam_read_calls(s, it.value);
        } else if (slice_eq(it.key, SLICE("function_call"))) {
            seam_read_arguments(s, body_get(it.value, "arguments"));
        } else if (!slice_starts(it.key, SLICE("reasoning")) &&
                   !slice_eq(it.key, SLICE("thinking_blocks"))) {
            seam_advance(s, SEAM_ANSWER);
        } else if (body_type(it.value) == BODY_STRING) {
            shape_gap_add(gaps, SHAPE_TEXT, body_offset(it.value) + 1);
        }
    }
}

static void seam_read_chat(struct seam *s, struct body event)
{
    struct shape_gaps gaps = {0};
    struct body_iter it;
    struct slice text;

    if (s->shape.n > 0 && shape_match(&s->shape, s->data, &text, NULL) == s->data.n) {
        return;
    }
    s->shape.n = 0;
    seam_note_id(s, body_get(event, "id"));
    for (body_iter_init(&it, body_get(event, "choices")); body_next(&it);) {
        const struct body finish = body_get(it.value, "finish_reason");

        seam_read_delta(s, body_get(it.value, "delta"), &gaps);
        if (seam_has_content(body_get(it.value, "text")) ||
            (seam_has_content(finish) && !body_is(finish, SLICE("error")))) {
            seam_advance(s, SEAM_ANSWER);
        }
    }
    if (gaps.n == 1 && s->stage == SEAM_REASONING) {
        shape_learn(&s->shape, s->data, &gaps);
    }
}

/* --- Gemini --- */

static void seam_read_gemini(struct seam *s, struct body event)
{
    struct body_iter it, parts;

    seam_note_id(s, body_get(event, "responseId"));
    for (body_iter_init(&it, body_get(event, "candidates")); body_next(&it);) {
        for (body_iter_init(&parts, body_get(it.value, "content.parts")); body_next(&parts);) {
            const struct body text = body_get(parts.value, "text");

            if (body_is_given(body_get(parts.value, "functionCall"))) {
                seam_advance(s, SEAM_UNSAFE);
            } else if (body_type(body_get(parts.value, "thought")) != BODY_TRUE &&
                       (!body_is_given(text) || seam_has_content(text))) {
                seam_advance(s, SEAM_ANSWER);
            }
        }
        if (seam_has_content(body_get(it.value, "finishReason"))) {
            seam_advance(s, SEAM_ANSWER);
        }
    }
}

/* --- Responses --- */

void seam_write_text(const struct seam *s, struct jsonw *w)
{
    jsonw_raw(w, SLICE("\""));
    buf_add_slice(w->out, buf_slice(&s->part.text));
    buf_add_u8(w->out, '"');
}

void seam_write_part(const struct seam *s, struct jsonw *w)
{
    jsonw_obj(w);
    jsonw_kstr(w, "type", s->part.list == SEAM_SUMMARY ? "summary_text" : "reasoning_text");
    jsonw_key(w, "text");
    seam_write_text(s, w);
    jsonw_obj_end(w);
}

void seam_end_part(struct seam *s)
{
    struct buf *list = &s->lists[s->part.list];
    struct jsonw w;

    if (s->part.owes_part || s->part.text.n > 0) {
        jsonw_resume(&w, list, list->n > 0);
        seam_write_part(s, &w);
        seam_keep(s, list, SLICE(""));
        s->n_parts[s->part.list]++;
    }
    buf_clear(&s->part.text);
    s->part.owes_part = s->part.owes_text = false;
}

/* @type is that of an event within a reasoning item. */
static void seam_read_part(struct seam *s, struct slice type, struct body event)
{
    const enum seam_list list =
        slice_starts(type, SLICE("response.reasoning_summary")) ? SEAM_SUMMARY : SEAM_CONTENT;
    const bool is_added = slice_ends(type, SLICE("_part.added"));

    if (is_added || list != s->part.list || slice_ends(type, SLICE("_part.done"))) {
        seam_end_part(s);
        s->part.list = list;
        s->part.owes_part = is_added;
    }
    s->part.owes_text = is_added || slice_ends(type, SLICE(".delta"));
    if (s->part.owes_text && body_type(body_get(event, "delta")) == BODY_STRING) {
        const struct slice json = seam_json(s, body_get(event, "delta"));

        seam_keep(s, &s->part.text, slice_of(json.p + 1, json.n > 2 ? json.n - 2 : 0));
    }
}

static void seam_read_item(struct seam *s, struct body event, bool is_done)
{
    const struct body item = body_get(event, "item"), type = body_get(item, "type");

    if (!body_is(type, SLICE("reasoning"))) {
        const bool is_call = is_done && !body_is(type, SLICE("message")) &&
                             !body_is(body_get(item, "status"), SLICE("incomplete"));

        seam_advance(s, is_call ? SEAM_UNSAFE : SEAM_ANSWER);
    }
    if (!seam_keeps(s)) {
        return;
    }
    seam_note_index(s, body_get(event, "output_index"));
    seam_end_part(s);
    for (size_t i = 0; i < SEAM_LISTS; i++) {
        buf_clear(&s->lists[i]);
        s->n_parts[i] = 0;
    }
    buf_clear(&s->item_id);
    s->open = is_done ? SEAM_NOTHING : SEAM_THINKING;
    if (is_done) {
        seam_keep(s, &s->items, s->items.n > 0 ? SLICE(",") : SLICE(""));
        seam_keep(s, &s->items, seam_json(s, item));
    } else if (body_type(body_get(item, "id")) == BODY_STRING) {
        seam_keep(s, &s->item_id, seam_json(s, body_get(item, "id")));
    } else {
        seam_advance(s, SEAM_ANSWER);
    }
}

static void seam_read_responses(struct seam *s, struct slice type, struct body event)
{
    const bool is_part = slice_starts(type, SLICE("response.reasoning")) ||
                         slice_starts(type, SLICE("response.content_part."));
    uint64_t number;

    if (slice_starts(type, SLICE("response.output_item."))) {
        seam_read_item(s, event, slice_ends(type, SLICE(".done")));
    } else if (is_part && s->open == SEAM_THINKING && seam_keeps(s)) {
        seam_read_part(s, type, event);
    } else if (slice_eq(type, SLICE("response.created")) && seam_keeps(s)) {
        seam_note_id(s, body_get(event, "response.id"));
        s->is_stored = body_type(body_get(event, "response.store")) != BODY_FALSE;
    } else if (slice_eq(type, SLICE("response.completed")) ||
               slice_eq(type, SLICE("response.incomplete")) ||
               (slice_ends(type, SLICE(".delta")) && (!is_part || !s->is_restarted))) {
        seam_advance(s, SEAM_ANSWER);
    }
    if (seam_keeps(s) && body_u64(body_get(event, "sequence_number"), UINT32_MAX, &number)) {
        s->n_events = number + 1;
    }
}

/* --- the stream --- */

static void seam_read_event(struct seam *s, const struct sse_event *e)
{
    const struct body event = body_of_text(e->data);
    struct slice type = e->event;
    char space[64];

    if (s->dialect == DIALECT_OPENAI) {
        seam_read_chat(s, event);
    } else if (s->dialect == DIALECT_GEMINI) {
        seam_read_gemini(s, event);
    } else {
        if (type.n == 0) { /* Some relays leave the event's name out. */
            type = body_string_in(body_get(event, "type"), space, sizeof space);
        }
        (s->dialect == DIALECT_ANTHROPIC ? seam_read_messages : seam_read_responses)(s, type,
                                                                                     event);
    }
}

static void seam_on_event(void *arg, const struct sse_event *e)
{
    struct seam *s = arg;

    s->data = e->data;
    if (!e->is_comment && e->data.n > 0 && s->stage != SEAM_UNSAFE) {
        seam_read_event(s, e);
    }
    if (s->is_restarted) {
        seam_join_event(s, e);
    }
}

void seam_pass(struct seam *s, struct chunkq *q)
{
    for (const struct chunk *c = q->first;
         c != NULL && (s->stage != SEAM_UNSAFE || s->is_restarted); c = c->next) {
        if (sse_feed(&s->events, c->p, c->n, seam_on_event, s) != 0) {
            s->stage = SEAM_UNSAFE;
        }
    }
    if (s->is_restarted) {
        chunkq_consume(q, q->n_bytes);
        chunkq_add_copy(q, s->out.p, s->out.n);
        buf_clear(&s->out);
    }
}

enum seam_stage seam_stage(const struct seam *s)
{
    return s->stage;
}

bool seam_can_restart(const struct seam *s)
{
    return seam_keeps(s) && !s->events.has_data && s->events.line.n == 0 &&
           s->events.event_view.n == 0;
}

bool seam_is_stored_by_provider(const struct seam *s)
{
    return s->is_stored && s->id.n > 0 && slice_search(buf_slice(&s->id), s->request_id) == s->id.n;
}

bool seam_is_restarted(const struct seam *s)
{
    return s->is_restarted;
}

bool seam_has_two_ids(const struct seam *s, struct slice *ret_first, struct slice *ret_second)
{
    if (s->second_id.n > 0) {
        *ret_first = buf_slice(&s->id);
        *ret_second = buf_slice(&s->second_id);
    }
    return s->second_id.n > 0;
}

void seam_drop_unfinished(struct seam *s)
{
    sse_deinit(&s->events);
    sse_init(&s->events, UPSTREAM_JSON_BYTES_MAX);
}

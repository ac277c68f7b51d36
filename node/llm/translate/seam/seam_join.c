/* Closes the first stream's reasoning, and edits the events of the second. Every value that needs
 * no change keeps its bytes. */
#include "node/llm/translate/seam/seam_i.h"

#include "base/check.h"

/* The signature that translation gives to reasoning which no vendor has signed. */
#define JOIN_UNSIGNED        "quorate-other:"
#define JOIN_UNSIGNED_BASE64 "cXVvcmF0ZS1vdGhlcjo="

/* --- events --- */

static void join_begin(struct seam *s, struct slice name, struct jsonw *w)
{
    if (name.n > 0) {
        buf_printf(&s->out, "event: %.*s\n", SLICE_FMT(name));
    }
    buf_add_str(&s->out, "data: ");
    jsonw_init(w, &s->out);
}

/* The data began at @from. If it came on several lines, JSON has the breaks between its tokens. */
static void join_end(struct seam *s, size_t from)
{
    for (size_t i = from; i < s->out.n; i++) {
        s->out.p[i] = s->out.p[i] == '\n' ? ' ' : s->out.p[i];
    }
    buf_add_str(&s->out, s->dialect == DIALECT_GEMINI ? "\r\n\r\n" : "\n\n");
}

/* --- closing the first stream --- */

/* Opens an event about the open block, and returns where its data begins. */
static size_t join_open_event(struct seam *s, struct jsonw *w, const char *type)
{
    size_t from;

    join_begin(s, slice_str(type), w);
    from = s->out.n;
    jsonw_obj(w);
    jsonw_kstr(w, "type", type);
    if (s->dialect == DIALECT_RESPONSES) {
        jsonw_ku64(w, "sequence_number", s->n_events++);
    }
    jsonw_ku64(w, s->dialect == DIALECT_RESPONSES ? "output_index" : "index",
               s->n_blocks - (s->n_blocks > 0));
    return from;
}

static void join_close_event(struct seam *s, struct jsonw *w, size_t from)
{
    jsonw_obj_end(w);
    join_end(s, from);
}

static void join_close_block(struct seam *s)
{
    struct jsonw w;

    if (s->open == SEAM_THINKING) {
        const size_t from = join_open_event(s, &w, "content_block_delta");

        jsonw_kobj(&w, "delta");
        jsonw_kstr(&w, "type", "signature_delta");
        jsonw_kstr(&w, "signature", JOIN_UNSIGNED);
        jsonw_obj_end(&w);
        join_close_event(s, &w, from);
    }
    join_close_event(s, &w, join_open_event(s, &w, "content_block_stop"));
}

/* Only a signature ends Gemini's thoughts. Without it, they would count as part of the next ones,
 * and break their signature. */
static void join_close_thoughts(struct seam *s)
{
    struct jsonw w;
    size_t from;

    join_begin(s, SLICE(""), &w);
    from = s->out.n;
    jsonw_obj(&w);
    jsonw_kraw(&w, "candidates",
               SLICE("[{\"index\":0,\"content\":{\"role\":\"model\",\"parts\":[{\"text\":\"\","
                     "\"thought\":true,\"thoughtSignature\":\"" JOIN_UNSIGNED_BASE64 "\"}]}}]"));
    if (s->id.n > 0) {
        jsonw_kraw(&w, "responseId", buf_slice(&s->id));
    }
    join_close_event(s, &w, from);
}

/* Ends the open part's text, or else the part. */
static void join_close_part(struct seam *s, bool is_text)
{
    static const char *const types[SEAM_LISTS][2] = {
        {"response.reasoning_summary_part.done", "response.reasoning_summary_text.done"},
        {"response.content_part.done", "response.reasoning_text.done"}};
    const enum seam_list list = s->part.list;
    struct jsonw w;
    const size_t from = join_open_event(s, &w, types[list][is_text]);

    jsonw_kraw(&w, "item_id", buf_slice(&s->item_id));
    jsonw_ku64(&w, list == SEAM_SUMMARY ? "summary_index" : "content_index", s->n_parts[list]);
    jsonw_key(&w, is_text ? "text" : "part");
    (is_text ? seam_write_text : seam_write_part)(s, &w);
    join_close_event(s, &w, from);
}

static void join_close_item(struct seam *s)
{
    static const char *const names[SEAM_LISTS] = {"summary", "content"};
    struct jsonw w;
    size_t from, item;

    if (s->part.owes_text) {
        join_close_part(s, true);
    }
    if (s->part.owes_part) {
        join_close_part(s, false);
    }
    s->lists[SEAM_SUMMARY].cap = s->lists[SEAM_CONTENT].cap = s->items.cap = INT32_MAX;
    seam_end_part(s);
    from = join_open_event(s, &w, "response.output_item.done");
    jsonw_kobj(&w, "item");
    item = s->out.n - 1;
    jsonw_kraw(&w, "id", buf_slice(&s->item_id));
    jsonw_kstr(&w, "type", "reasoning");
    for (size_t i = 0; i < SEAM_LISTS; i++) {
        if (i == SEAM_SUMMARY || s->lists[i].n > 0) {
            jsonw_karr(&w, names[i]);
            jsonw_items(&w, buf_slice(&s->lists[i]));
            jsonw_arr_end(&w);
        }
    }
    jsonw_kstr(&w, "encrypted_content", JOIN_UNSIGNED);
    jsonw_obj_end(&w);
    buf_add_str(&s->items, s->items.n > 0 ? "," : "");
    buf_add(&s->items, s->out.p + item, s->out.n - item);
    join_close_event(s, &w, from);
}

void seam_restart(struct seam *s, bool notes_id)
{
    ASSERT(seam_can_restart(s));
    if (s->dialect == DIALECT_GEMINI) {
        join_close_thoughts(s);
    } else if (s->open != SEAM_NOTHING) {
        (s->dialect == DIALECT_RESPONSES ? join_close_item : join_close_block)(s);
    }
    s->open = SEAM_NOTHING;
    s->shift = s->n_blocks;
    s->is_restarted = true;
    s->notes_id = notes_id;
    seam_drop_unfinished(s);
}

/* --- editing the second --- */

/* What a value is. The elements of a list are what the list is. */
enum join_place {
    JOIN_OTHER,
    /* Objects with members to edit. */
    JOIN_EVENT,
    JOIN_CHOICE,
    JOIN_DELTA,
    JOIN_DETAIL,
    JOIN_RESPONSE,
    JOIN_ITEM,
    /* Values that change. */
    JOIN_OUTPUT,
    JOIN_USAGE,
    JOIN_ID,
    JOIN_ITEM_ID,
    JOIN_INDEX,
    JOIN_SEQUENCE,
    JOIN_STORE,
    JOIN_DROPPED
};

static enum join_place join_member(enum dialect d, enum join_place in, struct slice key)
{
    static const struct {
        enum dialect dialect;
        enum join_place in;
        struct slice key;
        enum join_place is;
    } members[] = {{DIALECT_OPENAI, JOIN_EVENT, SLICE_INIT("id"), JOIN_ID},
                   {DIALECT_OPENAI, JOIN_EVENT, SLICE_INIT("choices"), JOIN_CHOICE},
                   {DIALECT_OPENAI, JOIN_CHOICE, SLICE_INIT("delta"), JOIN_DELTA},
                   /* OpenAI's SDK for Python would append it to the first one. */
                   {DIALECT_OPENAI, JOIN_DELTA, SLICE_INIT("role"), JOIN_DROPPED},
                   {DIALECT_OPENAI, JOIN_DELTA, SLICE_INIT("reasoning_details"), JOIN_DETAIL},
                   {DIALECT_OPENAI, JOIN_DETAIL, SLICE_INIT("index"), JOIN_INDEX},
                   {DIALECT_ANTHROPIC, JOIN_EVENT, SLICE_INIT("index"), JOIN_INDEX},
                   {DIALECT_ANTHROPIC, JOIN_EVENT, SLICE_INIT("usage"), JOIN_USAGE},
                   {DIALECT_GEMINI, JOIN_EVENT, SLICE_INIT("responseId"), JOIN_ID},
                   {DIALECT_RESPONSES, JOIN_EVENT, SLICE_INIT("sequence_number"), JOIN_SEQUENCE},
                   {DIALECT_RESPONSES, JOIN_EVENT, SLICE_INIT("output_index"), JOIN_INDEX},
                   {DIALECT_RESPONSES, JOIN_EVENT, SLICE_INIT("item_id"), JOIN_ITEM_ID},
                   {DIALECT_RESPONSES, JOIN_EVENT, SLICE_INIT("item"), JOIN_ITEM},
                   {DIALECT_RESPONSES, JOIN_EVENT, SLICE_INIT("response"), JOIN_RESPONSE},
                   {DIALECT_RESPONSES, JOIN_RESPONSE, SLICE_INIT("id"), JOIN_ID},
                   {DIALECT_RESPONSES, JOIN_RESPONSE, SLICE_INIT("store"), JOIN_STORE},
                   {DIALECT_RESPONSES, JOIN_RESPONSE, SLICE_INIT("output"), JOIN_OUTPUT},
                   {DIALECT_RESPONSES, JOIN_ITEM, SLICE_INIT("id"), JOIN_ITEM_ID}};

    for (size_t i = 0; i < countof(members); i++) {
        if (members[i].dialect == d && members[i].in == in && slice_eq(members[i].key, key)) {
            return members[i].is;
        }
    }
    return JOIN_OTHER;
}

static const char *const join_input_names[SEAM_INPUT_COUNTS] = {
    "input_tokens", "cache_creation_input_tokens", "cache_read_input_tokens"};

/* Clients add these counts up, and would take a missing one from the first stream's start. */
static void join_usage(struct seam *s, struct jsonw *w, struct body usage)
{
    struct body_iter it;

    jsonw_obj(w);
    for (body_iter_init(&it, usage); body_next(&it);) {
        bool is_input = false;

        for (size_t i = 0; i < SEAM_INPUT_COUNTS; i++) {
            if (slice_eq(it.key, slice_str(join_input_names[i]))) {
                is_input = true;
                (void)body_u64(it.value, INT64_MAX, &s->input_counts[i]);
            }
        }
        if (!is_input) {
            jsonw_key_raw(w, seam_json(s, it.name));
            jsonw_raw(w, seam_json(s, it.value));
        }
    }
    for (size_t i = 0; i < SEAM_INPUT_COUNTS; i++) {
        jsonw_ku64(w, join_input_names[i], s->input_counts[i]);
    }
    jsonw_obj_end(w);
}

/* The ids that translation makes end in the request's id and the item's index. */
static void join_item_id(const struct seam *s, struct jsonw *w, struct slice json)
{
    const size_t head = slice_search(json, s->request_id) + s->request_id.n + 1;
    uint64_t index;

    if (head + 1 < json.n &&
        scan_u64(slice_of(json.p + head, json.n - head - 1), UINT32_MAX, &index) == 0) {
        jsonw_raw(w, slice_of(json.p, head));
        buf_printf(w->out, "%llu\"", (unsigned long long)(index + s->shift));
    } else {
        jsonw_raw(w, json);
    }
}

static void join_value(struct seam *s, struct jsonw *w, struct body v, enum join_place place);

static void join_object(struct seam *s, struct jsonw *w, struct body v, enum join_place place)
{
    struct body_iter it;

    jsonw_obj(w);
    for (body_iter_init(&it, v); body_next(&it);) {
        const enum join_place is = join_member(s->dialect, place, it.key);

        if (is != JOIN_DROPPED) {
            jsonw_key_raw(w, seam_json(s, it.name));
            join_value(s, w, it.value, is);
        }
    }
    jsonw_obj_end(w);
}

static void join_list(struct seam *s, struct jsonw *w, struct body v, enum join_place place)
{
    struct body_iter it;

    jsonw_arr(w);
    if (place == JOIN_OUTPUT) {
        jsonw_items(w, buf_slice(&s->items));
        place = JOIN_ITEM;
    }
    for (body_iter_init(&it, v); body_next(&it);) {
        join_value(s, w, it.value, body_type(it.value) == BODY_OBJECT ? place : JOIN_OTHER);
    }
    jsonw_arr_end(w);
}

static void join_value(struct seam *s, struct jsonw *w, struct body v, enum join_place place)
{
    const enum body_type type = body_type(v);
    uint64_t index;

    if (type == BODY_OBJECT && place >= JOIN_EVENT && place <= JOIN_ITEM) {
        join_object(s, w, v, place);
    } else if (type == BODY_ARRAY && place >= JOIN_EVENT && place <= JOIN_OUTPUT) {
        join_list(s, w, v, place);
    } else if (type == BODY_OBJECT && place == JOIN_USAGE) {
        join_usage(s, w, v);
    } else if (type == BODY_STRING && place == JOIN_ITEM_ID) {
        join_item_id(s, w, seam_json(s, v));
    } else if (place == JOIN_ID && s->id.n > 0) {
        jsonw_raw(w, buf_slice(&s->id));
    } else if (place == JOIN_INDEX && body_u64(v, UINT32_MAX, &index)) {
        jsonw_u64(w, index + s->shift);
    } else if (place == JOIN_SEQUENCE) {
        jsonw_u64(w, s->n_events++);
    } else if (place == JOIN_STORE && !s->notes_id) {
        jsonw_bool(w, s->is_stored);
    } else {
        jsonw_raw(w, seam_json(s, v));
    }
}

/* Returns true for an event that opens a stream, which the client has had. */
static bool join_skips(struct seam *s, struct body event)
{
    const struct body type = body_get(event, "type");

    if (body_is(type, SLICE("message_start"))) {
        for (size_t i = 0; i < SEAM_INPUT_COUNTS; i++) {
            (void)body_u64(body_get(body_get(event, "message.usage"), join_input_names[i]),
                           INT64_MAX, &s->input_counts[i]);
        }
        return true;
    }
    if (s->notes_id && s->second_id.n == 0 && body_is(type, SLICE("response.created")) &&
        body_type(body_get(event, "response.id")) == BODY_STRING && body_is_valid(s->data)) {
        buf_add_slice(&s->second_id, seam_json(s, body_get(event, "response.id")));
    }
    return body_is(type, SLICE("response.created")) || body_is(type, SLICE("response.queued")) ||
           body_is(type, SLICE("response.in_progress"));
}

void seam_join_event(struct seam *s, const struct sse_event *e)
{
    const struct body event = body_of_text(e->data);
    struct jsonw w;
    size_t from;

    if (e->is_comment) {
        buf_printf(&s->out, ":%.*s\n", SLICE_FMT(e->data));
        return;
    }
    if (join_skips(s, event)) {
        return;
    }
    join_begin(s, e->event, &w);
    from = s->out.n;
    if (body_is_valid(e->data)) {
        join_object(s, &w, event, JOIN_EVENT);
    } else { /* Such as [DONE]. */
        buf_add_slice(&s->out, e->data);
    }
    join_end(s, from);
}

/* A model without compaction writes a summary, which the client gets as the `encrypted_content` of
 * a compaction item. When the item comes back it becomes a message again. That happens before
 * guardrails, which do not read encrypted content, and for every target. */
#include "node/filters/compaction.h"
#include "base/body/bulk.h"

#include "base/body/body.h"
#include "base/crypto.h"
#include "base/http/sse.h"
#include "base/jsonw.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/thresholds.h"
#include "node/filters/filters.h"
#include "node/filters/responses_body.h"
#include "node/llm/dialect/dialog.h"

#define SUMMARY_PREFIX     "quorate-summary:" /* The summary follows in base64. */
#define SUMMARY_TOKENS_MAX 16384
#define TRIGGER            "compaction_trigger"

static const char summary_request[] =
    "The conversation so far is about to be replaced by your summary of it. Write that summary "
    "now, and do not call any tool. Include the goal, the instructions and constraints that still "
    "apply, what has been done and learned, exact names, paths and values that will be needed "
    "again, and the next steps.";
static const char summary_label[] =
    "This is a summary of the earlier part of the conversation:\n\n";

struct compaction {
    struct req *req;
    bool is_endpoint;      /* The request is for /responses/compact. */
    struct slice messages; /* In that case, its user messages, which the response repeats. */
    bool summarizes;       /* The body has been replaced with the request for a summary. */
    struct chunkq held;    /* A stream is held until it is complete. */
};

/* --- the request --- */

/* Returns the base64 text of the summary in @item, or a slice with a NULL pointer. */
static struct slice compaction_summary_of(yyjson_val *item)
{
    struct slice text = json_slice(yyjson_obj_get(item, "encrypted_content"));
    size_t n = sizeof SUMMARY_PREFIX - 1;

    return responses_body_is(item, "type", "compaction") &&
                   slice_starts(text, SLICE(SUMMARY_PREFIX))
               ? slice_of(text.p + n, text.n - n)
               : slice_of(NULL, 0);
}

static bool compaction_add_summary(struct body_edit *e, struct slice summary)
{
    struct buf base64, text;
    bool valid;

    buf_init(&base64, INT32_MAX);
    body_edit_add_string(e, summary, &base64);
    buf_init(&text, sizeof summary_label + base64.n);
    buf_add_str(&text, summary_label);
    valid = base64_decode(buf_slice(&base64), &text) == 0;
    responses_body_add_text(&e->out, buf_slice(&text));
    buf_deinit(&text);
    buf_deinit(&base64);
    return valid;
}

static enum step_result compaction_expand(struct req *r, struct body_edit *e, yyjson_val *request)
{
    static const char *const replaced[] = {"input", NULL};
    struct chunkq items;
    yyjson_val *item;
    size_t i, n;

    yyjson_arr_foreach(yyjson_obj_get(request, "input"), i, n, item)
    {
        struct slice summary = compaction_summary_of(item);
        if (summary.p == NULL) {
            responses_body_value(responses_body_next(&e->out), item);
        } else if (!compaction_add_summary(e, summary)) {
            return req_fail(r, 400, "invalid_request",
                            "A compaction item is damaged. Send it back unchanged.");
        }
    }
    body_edit_finish(e, &items);
    return responses_body_replace(r, e, request, replaced, &items);
}

static void compaction_add_part(struct jsonw *w, yyjson_val *part)
{
    static const char *const replaced[] = {"image_url", "detail", NULL};
    const struct slice detail = json_slice(yyjson_obj_get(part, "detail"));

    if (!responses_body_is(part, "type", "input_image")) {
        jsonw_val(w, part);
        return;
    }
    jsonw_obj(w);
    responses_body_members(w, part, replaced);
    jsonw_key(w, "image_url");
    jsonw_val(w, yyjson_obj_get(part, "image_url"));
    jsonw_kslice(w, "detail", detail.n > 0 ? detail : SLICE("auto"));
    jsonw_obj_end(w);
}

/* Output items have an id, a type and a list of parts, which an input message may leave out. */
static void compaction_add_message(const struct req *r, size_t index, struct buf *items,
                                   yyjson_val *content)
{
    char id[sizeof "msg__" + sizeof r->id + SLICE_U64_BYTES];
    yyjson_val *part;
    struct jsonw w;
    size_t i, n;

    (void)snprintf(id, sizeof id, "msg_%s_%zu", r->id, index);
    jsonw_init_obj(&w, responses_body_next(items));
    jsonw_kstr(&w, "id", id);
    jsonw_kstr(&w, "type", "message");
    jsonw_kstr(&w, "status", "completed");
    jsonw_kstr(&w, "role", "user");
    jsonw_karr(&w, "content");
    if (yyjson_is_str(content)) {
        jsonw_obj(&w);
        jsonw_kstr(&w, "type", "input_text");
        jsonw_key(&w, "text");
        jsonw_val(&w, content);
        jsonw_obj_end(&w);
    }
    yyjson_arr_foreach(content, i, n, part)
    {
        compaction_add_part(&w, part);
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
}

static struct slice compaction_messages(struct req *r, struct body_edit *e, yyjson_val *input)
{
    struct chunkq whole;
    char *text;
    struct slice messages;
    yyjson_val *item;
    struct buf items;
    size_t i, n;

    buf_init(&items, INT32_MAX); /* It is at most a few times as large as the body. */
    if (yyjson_is_str(input)) {
        compaction_add_message(r, 0, &items, input);
    }
    yyjson_arr_foreach(input, i, n, item)
    {
        if (responses_body_is(item, "role", "user")) {
            compaction_add_message(r, i, &items, yyjson_obj_get(item, "content"));
        }
    }
    chunkq_init(&whole);
    body_edit_restore(e, buf_slice(&items), &whole);
    text = arena_alloc(r->arena, whole.n_bytes + 1);
    messages = slice_of(text, chunkq_peek(&whole, 0, text, whole.n_bytes));
    chunkq_deinit(&whole);
    buf_deinit(&items);
    return messages;
}

/* Returns the first item from @i on that may be a trigger or a summary, or items->n. */
static size_t compaction_next(struct body_parts *items, size_t i)
{
    for (; i < items->n; i++) {
        const struct body type = body_part_type(items, i);
        if (body_type(type) == BODY_NULL || body_starts(type, SLICE("compaction"))) {
            break;
        }
    }
    return i;
}

/* Begins an edit that omits the other items. Returns false, with nothing to free, if that would be
 * all of them. */
static bool compaction_begin_edit(struct req *r, struct body_edit *e)
{
    const struct body request = req_body(r), input = body_get(request, "input");
    struct body_parts items;

    body_parts_init(&items, input);
    if (body_type(input) != BODY_ARRAY || !body_may_have(request, "compaction*") ||
        compaction_next(&items, 0) == items.n) {
        return false;
    }
    body_edit_init(e, request);
    for (size_t i = 0, next; i < items.n; i = next + 1) {
        next = compaction_next(&items, i);
        if (next > i) {
            body_edit_omit_parts(e, &items, i, next);
        }
    }
    (void)body_edit_write(e);
    return true;
}

static enum step_result compaction_read_request(struct req *r)
{
    const char *operation = call_of(r)->operation;
    bool is_endpoint, has_trigger = false, has_summary = false;
    yyjson_val *request, *input, *item;
    enum step_result next;
    yyjson_doc *doc = NULL;
    struct body_edit e;
    size_t i, n;

    is_endpoint = operation != NULL && strcmp(operation, COMPACTION_OPERATION) == 0;
    if (is_endpoint) {
        (void)body_edit_begin(&e, req_body(r), BODY_STRUCTURE);
    } else if (!compaction_begin_edit(r, &e)) {
        return STEP_NEXT;
    }
    (void)json_parse_loose_raw(e.text, &doc);
    request = yyjson_doc_get_root(doc);
    input = yyjson_obj_get(request, "input");
    yyjson_arr_foreach(input, i, n, item)
    {
        has_trigger = has_trigger || responses_body_is(item, "type", TRIGGER);
        has_summary = has_summary || compaction_summary_of(item).p != NULL;
    }
    if (is_endpoint || (has_trigger && call_generates_text(call_of(r)))) {
        struct compaction *c = filter_attach(r, &compaction_filter, sizeof *c);
        c->req = r;
        c->is_endpoint = is_endpoint;
        c->messages = is_endpoint ? compaction_messages(r, &e, input) : SLICE("");
        chunkq_init(&c->held);
    }
    next = has_summary ? compaction_expand(r, &e, request) : STEP_NEXT;
    body_edit_deinit(&e);
    yyjson_doc_free(doc);
    return next;
}

static enum step_result compaction_run(struct req *r)
{
    return responses_body_applies(r)
               ? borrow_step(r, r->body.data.n_bytes, compaction_read_request, req_resume)
               : STEP_NEXT;
}

/* --- the attempt --- */

static void compaction_write_request(yyjson_val *request, bool sets_limit, struct buf *out)
{
    static const char *const replaced[] = {"input", "store", "tool_choice", "text", NULL};
    yyjson_val *input = yyjson_obj_get(request, "input"), *item;
    struct buf items;
    struct jsonw w;
    size_t i, n;

    buf_init(&items, INT32_MAX);
    if (yyjson_is_str(input)) {
        responses_body_add_text(&items, json_slice(input));
    }
    yyjson_arr_foreach(input, i, n, item)
    {
        if (!responses_body_is(item, "type", TRIGGER)) {
            responses_body_value(responses_body_next(&items), item);
        }
    }
    responses_body_add_text(&items, SLICE(summary_request));
    jsonw_init(&w, out);
    jsonw_obj(&w);
    responses_body_members(&w, request, replaced);
    responses_body_list(&w, "input", buf_slice(&items));
    jsonw_kbool(&w, "store", false);
    jsonw_kstr(&w, "tool_choice", "none");
    if (sets_limit) {
        jsonw_ki64(&w, "max_output_tokens", SUMMARY_TOKENS_MAX);
    }
    jsonw_obj_end(&w);
    buf_deinit(&items);
}

/* Returns the text of a complete response. It is empty if the response is not a whole summary. */
static void compaction_read_summary(yyjson_val *response, struct buf *ret)
{
    yyjson_val *item;
    size_t i, n;

    buf_init(ret, UPSTREAM_JSON_BYTES_MAX);
    if (!responses_body_is(response, "status", "completed")) {
        return;
    }
    yyjson_arr_foreach(yyjson_obj_get(response, "output"), i, n, item)
    {
        if (responses_body_is(item, "type", "message")) {
            (void)dialog_add_text(yyjson_obj_get(item, "content"), ret);
        }
    }
}

/* The client discards its conversation after a success, so half a summary must be an error. */
static const struct response_error *compaction_check(void *state, struct body_document *response)
{
    struct attempt *a = *(struct attempt **)state;
    struct buf summary;
    bool is_whole;

    compaction_read_summary(body_document_root(response), &summary);
    is_whole = summary.n > 0;
    buf_deinit(&summary);
    return is_whole ? NULL
                    : attempt_stop_error(a, 502, "upstream_bad_response",
                                         "The model did not write a complete summary.");
}

static const struct response_filter compaction_response_filter = {.on_document = compaction_check};

/* OpenAI's endpoint takes no output limit, so it cannot enforce that of a key. */
static bool compaction_is_native(const struct attempt *a, const struct compaction *c)
{
    const struct vendor *v = a->candidate.provider->vendor;

    return a->provider != NULL && a->dialect == DIALECT_RESPONSES && vendor_may_be_openai(v) &&
           (!c->is_endpoint || req_output_max(a->req) == 0);
}

/* The request for a summary suits every target, so later attempts send it too. */
static enum step_result compaction_ask_for_summary(struct attempt *a)
{
    struct compaction *c = filter_state(a->req, &compaction_filter);
    yyjson_doc *doc = NULL;
    yyjson_val *request;
    struct body_edit e;

    (void)json_parse_loose_raw(body_edit_begin(&e, req_body(a->req), BODY_STRUCTURE), &doc);
    request = yyjson_doc_get_root(doc);
    compaction_write_request(request, yyjson_obj_get(request, "max_output_tokens") == NULL, &e.out);
    a->call->operation = NULL;
    c->summarizes = call_edit_end(a->call, &e, true);
    yyjson_doc_free(doc);
    if (!c->summarizes) {
        a->call->last_error = a->req->error;
        a->req->error.http = 0; /* The call fails with its last error. */
    }
    return c->summarizes ? STEP_NEXT : STEP_REFUSED;
}

static enum step_result compaction_expect_summary(struct attempt *a)
{
    *(struct attempt **)response_filter_add(a, &compaction_response_filter,
                                            sizeof(struct attempt *)) = a;
    a->relay.hold_document = true;
    return STEP_NEXT;
}

enum step_result compaction_prepare(struct attempt *a)
{
    const struct compaction *c = filter_state(a->req, &compaction_filter);

    if (c == NULL || (!c->summarizes && compaction_is_native(a, c))) {
        return STEP_NEXT;
    }
    return c->summarizes ? compaction_expect_summary(a)
                         : attempt_borrow(a, compaction_ask_for_summary, compaction_expect_summary);
}

/* --- the response --- */

/* Writes the compaction item for the summary in @response. Returns false if there is none, or if
 * the provider has compacted the conversation itself. */
static bool compaction_write_item(const struct compaction *c, yyjson_val *response, struct buf *out)
{
    char id[sizeof "cmp_" + sizeof c->req->id];
    struct buf summary;
    struct jsonw w;
    yyjson_val *item;
    size_t i, n;

    yyjson_arr_foreach(yyjson_obj_get(response, "output"), i, n, item)
    {
        if (responses_body_is(item, "type", "compaction")) {
            return false;
        }
    }
    compaction_read_summary(response, &summary);
    (void)snprintf(id, sizeof id, "cmp_%s", c->req->id);
    jsonw_init_obj(&w, out);
    jsonw_kstr(&w, "id", id);
    jsonw_kstr(&w, "type", "compaction");
    jsonw_key(&w, "encrypted_content");
    jsonw_base64(&w, SUMMARY_PREFIX, buf_slice(&summary));
    jsonw_obj_end(&w);
    n = summary.n;
    buf_deinit(&summary);
    return n > 0;
}

static void compaction_write_response(const struct compaction *c, yyjson_val *response,
                                      struct slice item, struct buf *out)
{
    static const char *const replaced[] = {"output", NULL};
    static const char *const kept[] = {"id", "created_at", "usage"};
    struct jsonw w;

    jsonw_init(&w, out);
    jsonw_obj(&w);
    if (c->is_endpoint) {
        jsonw_kstr(&w, "object", "response.compaction");
    } else {
        responses_body_members(&w, response, replaced);
    }
    for (size_t i = 0; c->is_endpoint && i < ARRAY_LEN(kept); i++) {
        jsonw_key(&w, kept[i]);
        jsonw_val(&w, yyjson_obj_get(response, kept[i]));
    }
    jsonw_karr(&w, "output");
    jsonw_items(&w, c->messages);
    jsonw_raw(&w, item);
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
}

static void compaction_open_event(struct jsonw *w, struct buf *out, const char *type, int number)
{
    buf_printf(out, "event: %s\ndata: ", type);
    jsonw_init_obj(w, out);
    jsonw_kstr(w, "type", type);
    jsonw_ki64(w, "sequence_number", number);
}

static void compaction_close_event(struct jsonw *w)
{
    jsonw_obj_end(w);
    buf_add_str(w->out, "\n\n");
}

static void compaction_write_events(const struct compaction *c, yyjson_val *response,
                                    struct slice item, struct buf *out)
{
    static const char *const replaced[] = {"output", "status", "usage", "completed_at", NULL};
    struct jsonw w;

    compaction_open_event(&w, out, "response.created", 0);
    jsonw_kobj(&w, "response");
    responses_body_members(&w, response, replaced);
    jsonw_kstr(&w, "status", "in_progress");
    jsonw_kraw(&w, "completed_at", SLICE("null"));
    jsonw_kraw(&w, "usage", SLICE("null"));
    responses_body_list(&w, "output", SLICE(""));
    jsonw_obj_end(&w);
    compaction_close_event(&w);
    for (int i = 1; i <= 2; i++) {
        compaction_open_event(
            &w, out, i == 1 ? "response.output_item.added" : "response.output_item.done", i);
        jsonw_ku64(&w, "output_index", 0);
        jsonw_kraw(&w, "item", item);
        compaction_close_event(&w);
    }
    compaction_open_event(&w, out, "response.completed", 3);
    jsonw_key(&w, "response");
    compaction_write_response(c, response, item, out);
    compaction_close_event(&w);
}

/* Initializes @out with what the client gets for @response. It stays empty without a summary. */
static void compaction_convert(const struct compaction *c, yyjson_val *response, struct buf *out)
{
    struct buf item;

    buf_init(&item, INT32_MAX);
    buf_init(out, INT32_MAX);
    if (compaction_write_item(c, response, &item)) {
        if (call_of(c->req)->facts->stream) {
            compaction_write_events(c, response, buf_slice(&item), out);
        } else {
            compaction_write_response(c, response, buf_slice(&item), out);
        }
    }
    buf_deinit(&item);
}

static void compaction_on_document(void *state, struct body_document *doc)
{
    struct buf out;

    /* Members that another filter has added appear only in the written text. */
    if (body_document_tree(doc) != NULL && body_tree_is_dirty(body_document_tree(doc))) {
        body_document_write(doc);
        body_document_reset(doc);
    }
    compaction_convert(state, body_document_root(doc), &out);
    if (out.n > 0) {
        body_document_replace(doc, buf_slice(&out));
    }
    buf_deinit(&out);
}

static void compaction_on_event(void *arg, const struct sse_event *e)
{
    yyjson_doc **final = arg;

    if (*final == NULL &&
        body_is(body_get(body_of_text(e->data), "type"), SLICE("response.completed"))) {
        (void)json_parse_loose_raw(e->data, final);
    }
}

static void compaction_on_output(void *state, struct chunkq *q, enum filter_output part)
{
    struct compaction *c = state;
    yyjson_doc *doc = NULL;
    struct sse events;
    struct buf out;

    if (!call_of(c->req)->facts->stream) {
        return;
    }
    /* A copy keeps small events from pinning the blocks that they were read into. */
    for (const struct chunk *k = q->first; k != NULL; k = k->next) {
        chunkq_add_copy(&c->held, k->p, k->n);
    }
    chunkq_deinit(q);
    if (part != OUTPUT_LAST || c->held.n_bytes == 0) {
        return;
    }
    chunkq_move(q, &c->held);
    sse_init(&events, UPSTREAM_JSON_BYTES_MAX);
    for (const struct chunk *k = q->first; k != NULL; k = k->next) {
        (void)sse_feed(&events, k->p, k->n, compaction_on_event, &doc);
    }
    sse_deinit(&events);
    compaction_convert(c, responses_body_final(yyjson_doc_get_root(doc)), &out);
    if (out.n > 0) {
        chunkq_consume(q, q->n_bytes);
        chunkq_add_copy(q, out.p, out.n);
    }
    buf_deinit(&out);
    yyjson_doc_free(doc);
}

static void compaction_end(void *state)
{
    chunkq_deinit(&((struct compaction *)state)->held);
}

const struct filter compaction_filter = {"compaction",
                                         .rewrite.run = compaction_run,
                                         .output = compaction_on_output,
                                         .document = compaction_on_document,
                                         .stage = STAGE_CLIENT,
                                         .end = compaction_end};

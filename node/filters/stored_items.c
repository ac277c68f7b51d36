/* Gives models without the Responses API its stored conversations. A translated response is stored
 * as guardrails left it, before they restore values, and `previous_response_id` and references to
 * its items are replaced with their content. That happens before any other policy, so guardrails,
 * the cache and budgets treat the request as if the client had sent the whole conversation.
 *
 * A response is stored as two values, because a reference needs only the first:
 *
 *   ID/output   [ITEM, ...]
 *   ID/input    {"previous": ID or "", "input": [ITEM, ...]}
 *
 * An interaction also has ID/summary, the members that it has apart from its steps.
 * Each begins with its origin, so that it is not found once its user or trace has been erased, nor
 * by another customer.
 *
 * A restarted stream keeps its first id, as SDKs demand. If a provider has made that, the response
 * is stored under another. FIRST_ID/successor has that one, which replaces it in later requests. */
#include "node/filters/stored_items.h"

#include "base/body/body.h"
#include "base/body/bulk.h"
#include "base/body/document.h"
#include "base/crypto.h"
#include "base/http/sse.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/strmap.h"
#include "base/text/percent.h"
#include "node/filters/filters.h"
#include "node/filters/responses_body.h"
#include "node/pipeline/request/customer.h"
#include "node/pipeline/request/endpoint.h"
#include "node/pipeline/request/offload/borrow.h"
#include "node/pipeline/request/record/origin.h"
#include "node/pipeline/request/record/record_policy.h"
#include "node/policy/items/item_store.h"
#include "node/policy/items/stored_id.h"

#define READS_MAX 20000 /* The most values that one request may need. */
#define PREVIOUS  "previous_response_id"
#define SUCCESSOR "/successor"
#define RESPONSES "/v1/responses/"

/* A read can outlive its request, so it is on the heap. */
struct stored_read {
    struct req_worker *worker;
    struct stored_items *of; /* NULL once the request is gone. */
    struct slice name;
};

/* An earlier response of the conversation. */
struct stored_turn {
    struct stored_turn *later;
    const struct chunkq *input;
    yyjson_val *output;
};

struct stored_value {
    yyjson_doc *doc;
    struct chunkq items; /* Those of an input, which are not parsed. */
};

/* A customer whose values have been expanded, and the first id that led to one. */
struct stored_owner {
    struct stored_owner *next;
    struct slice customer, item, response;
};

struct stored_items {
    struct req *req;
    uint64_t keep_ms;

    /* The state of the expansion. */
    struct body_edit *edit;
    yyjson_doc *request;  /* Its text. */
    struct strmap values; /* Maps the names that have been read to a stored_value. */
    uint64_t bytes;       /* The size of those values. */
    size_t n_reads;
    struct stored_read *read;
    yyjson_arr_iter unchecked; /* The input items whose references have not been read yet. */
    yyjson_val *item;          /* The first of them. */
    struct slice wanted;       /* The request id of the next earlier response, if there is one. */
    struct stored_turn *turns; /* The earliest comes first. */
    struct stored_owner *owners;
    struct slice successor; /* The id that replaces that of the previous response, as JSON. */

    /* What is stored with the response: the request's own items, or else its whole body. */
    struct chunkq input, body;
    struct slice previous;
    struct sse events;
    struct buf output; /* The finished items of a stream. */
    struct slice id;   /* The request id within the response's id, once it is known to be stored. */
    bool is_over;      /* The response has been stored, or is not to be. */
    bool is_stored;
    bool has_successor; /* It is stored under another id than its client has. */
};

/* --- reading --- */

static void stored_on_read(void *owner, struct slice value);

static void stored_start_read(struct stored_items *s, struct slice name, enum item_reach reach)
{
    struct req *r = s->req;

    s->read = mem_dup(&(struct stored_read){r->worker, s, name}, sizeof *s->read);
    r->worker->n_background++;
    item_store_get(r->worker->items, req_owner(r), name, reach, r->worker->mailbox, stored_on_read,
                   s->read);
}

/* Returns a stored value. If it has not been read yet, this starts to read it and returns NULL. */
static const struct stored_value *stored_value(struct stored_items *s, struct slice id,
                                               const char *part)
{
    struct req *r = s->req;
    struct slice name = slice_str(arena_join(r->arena, id, slice_str(part)));
    const struct stored_value *value = strmap_get(&s->values, name);

    if (value == NULL) {
        stored_start_read(s, name, ITEM_ANYWHERE);
    }
    return value;
}

static yyjson_val *stored_output(struct stored_items *s, struct slice id)
{
    const struct stored_value *value = stored_value(s, id, STORED_ITEMS_OUTPUT);

    return value != NULL ? yyjson_doc_get_root(value->doc) : NULL;
}

/* Returns the request id that @item refers to, or an empty slice if it has content of its own. */
static struct slice stored_reference(yyjson_val *item)
{
    yyjson_val *type = yyjson_obj_get(item, "type");
    bool refers = responses_body_is_reference(item);

    /* Reasoning that is sent without its signature is looked up too. */
    refers = refers || (yyjson_equals_str(type, "reasoning") &&
                        !yyjson_is_str(yyjson_obj_get(item, "encrypted_content")) &&
                        yyjson_arr_size(yyjson_obj_get(item, "summary")) == 0);
    return refers ? stored_id_request(json_slice(yyjson_obj_get(item, "id"))) : SLICE("");
}

/* @response is a request id. Without one, @item is missing. */
static enum step_result stored_refuse(struct req *r, struct slice item, struct slice response)
{
    static const char why[] = "It has expired or been evicted, belongs to someone else, or was "
                              "created with store: false. Send the whole conversation instead.";

    if (response.n == 0) {
        (void)req_fail(r, 404, "not_found", "The item \"%.*s\" was not found. %s", SLICE_FMT(item),
                       why);
    } else {
        (void)req_fail(r, 400, "previous_response_not_found",
                       "The response \"resp_%.*s\" was not found. %s", SLICE_FMT(response), why);
    }
    r->error.param = response.n == 0 ? "input" : PREVIOUS;
    return STEP_REFUSED;
}

/* What is being read is missing. */
static enum step_result stored_not_found(struct stored_items *s)
{
    return stored_refuse(s->req, json_slice(yyjson_obj_get(s->item, "id")), s->wanted);
}

static void stored_note_owner(struct stored_items *s, struct slice customer)
{
    struct arena *a = s->req->arena;

    if (customer.n > 0 && (s->owners == NULL || !slice_eq(s->owners->customer, customer))) {
        const struct stored_owner o = {s->owners, arena_slice(a, customer),
                                       arena_slice(a, json_slice(yyjson_obj_get(s->item, "id"))),
                                       arena_slice(a, s->wanted)};
        s->owners = arena_dup(a, &o, sizeof o);
    }
}

/* The user and tags are known only after the expansion, because other gateways' clients send them
 * in the body. Nothing has left the node or entered its record yet. */
static enum step_result stored_check_owners(struct req *r)
{
    const struct stored_items *s = filter_state(r, &stored_items_filter);
    const struct stored_owner *foreign = NULL;
    struct slice attributes;

    if (s == NULL || s->owners == NULL) {
        return STEP_NEXT;
    }
    attributes = customer_attributes(r);
    for (const struct stored_owner *o = s->owners; o != NULL; o = o->next) {
        foreign = spec_object_is_for(o->customer, attributes) ? foreign : o;
    }
    return foreign != NULL ? stored_refuse(r, foreign->item, foreign->response) : STEP_NEXT;
}

/* Only reasoning keeps its id. OpenAI would look for the others among its own. */
static void stored_add_output(struct buf *items, yyjson_val *item)
{
    static const char *const id[] = {"id", NULL};
    struct jsonw w;

    jsonw_init(&w, responses_body_next(items));
    jsonw_obj(&w);
    responses_body_members(&w, item, responses_body_is(item, "type", "reasoning") ? id + 1 : id);
    jsonw_obj_end(&w);
}

/* An item's id ends in its index. */
static yyjson_val *stored_find(struct stored_items *s, yyjson_val *reference)
{
    struct slice id = json_slice(yyjson_obj_get(reference, "id"));
    struct slice request = stored_reference(reference);
    size_t from = (size_t)(request.p - id.p) + request.n + 1;
    yyjson_val *output = stored_output(s, request), *item;
    uint64_t index;

    if (from > id.n || scan_u64(slice_of(id.p + from, id.n - from), UINT32_MAX, &index) != 0) {
        return NULL;
    }
    item = yyjson_arr_get(output, index);
    return slice_eq(json_slice(yyjson_obj_get(item, "id")), id) ? item : NULL;
}

/* Adds the items of @input, which may be a string. With @s, references are replaced. */
static void stored_add_input(struct stored_items *s, struct buf *items, yyjson_val *input)
{
    yyjson_val *item;
    size_t i, n;

    if (yyjson_is_str(input)) {
        responses_body_add_text(items, json_slice(input));
    }
    yyjson_arr_foreach(input, i, n, item)
    {
        if (s != NULL && stored_reference(item).n > 0) {
            stored_add_output(items, stored_find(s, item));
        } else {
            responses_body_value(responses_body_next(items), item);
        }
    }
}

static void stored_forget_values(struct stored_items *s)
{
    const struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(&s->values, &i)) != NULL;) {
        struct stored_value *value = e->value;
        yyjson_doc_free(value->doc);
        chunkq_deinit(&value->items);
    }
    strmap_deinit(&s->values);
    strmap_init(&s->values);
    yyjson_doc_free(s->request);
    s->request = NULL;
    if (s->edit != NULL) {
        body_edit_deinit(s->edit);
        s->edit = NULL;
    }
}

static void stored_append(struct chunkq *items, const struct chunkq *more)
{
    chunkq_add_copy(items, ",", items->n_bytes > 0 && more->n_bytes > 0);
    chunkq_share(items, more);
}

static void stored_append_turn(struct chunkq *items, const struct stored_turn *t)
{
    struct buf output;
    yyjson_val *item;
    size_t i, n;

    stored_append(items, t->input);
    buf_init(&output, INT32_MAX);
    yyjson_arr_foreach(t->output, i, n, item)
    {
        stored_add_output(&output, item);
    }
    chunkq_add_copy(items, ",", items->n_bytes > 0 && output.n > 0);
    chunkq_add_copy(items, output.p, output.n);
    buf_deinit(&output);
}

/* All values have been read. */
static enum step_result stored_expand(struct req *r)
{
    static const char *const replaced[] = {PREVIOUS, "input", NULL};
    struct stored_items *s = filter_state(r, &stored_items_filter);
    yyjson_val *request = yyjson_doc_get_root(s->request);
    struct body_edit *e = s->edit;
    enum step_result next;
    struct chunkq items;

    chunkq_init(&items);
    for (const struct stored_turn *t = s->turns; t != NULL; t = t->later) {
        stored_append_turn(&items, t);
    }
    buf_init(&e->out, r->worker->body_bytes_max);
    stored_add_input(s, &e->out, yyjson_obj_get(request, "input"));
    chunkq_deinit(&s->body);
    chunkq_deinit(&s->input);
    body_edit_finish(e, &s->input);
    stored_append(&items, &s->input);
    next = responses_body_replace(r, e, request, s->previous.n > 0 ? replaced : replaced + 1,
                                  e->out.full ? NULL : &items);
    chunkq_deinit(&items);
    stored_forget_values(s);
    return next;
}

/* Reads the earlier responses from the latest to the first, and then the referenced ones. */
static enum step_result stored_continue(struct stored_items *s)
{
    while (s->wanted.n > 0) {
        yyjson_val *output = stored_output(s, s->wanted);
        const struct stored_value *turn =
            output != NULL ? stored_value(s, s->wanted, STORED_ITEMS_INPUT) : NULL;
        if (turn == NULL) {
            return STEP_WAIT;
        }
        if (++s->n_reads > READS_MAX) { /* A cached response can even be its own predecessor. */
            return stored_not_found(s);
        }
        s->turns = arena_dup(s->req->arena, &(struct stored_turn){s->turns, &turn->items, output},
                             sizeof *s->turns);
        s->wanted = json_slice(yyjson_doc_get_root(turn->doc));
    }
    for (; s->item != NULL; s->item = yyjson_arr_iter_next(&s->unchecked)) {
        if (stored_reference(s->item).n > 0 && stored_find(s, s->item) == NULL) {
            return s->read != NULL ? STEP_WAIT : stored_not_found(s);
        }
    }
    return borrow_step(s->req, s->req->body.data.n_bytes + s->bytes, stored_expand, req_resume);
}

/* The document of an input is only its previous id. The scan of the new body checks its items. */
static bool stored_split(struct slice name, struct slice text, struct stored_value *ret)
{
    const struct body previous = body_get(body_of_text(text), "previous");
    struct body input;

    chunkq_init(&ret->items);
    if (!slice_ends(name, SLICE(STORED_ITEMS_INPUT))) {
        return json_parse_loose_raw(text, &ret->doc) == 0;
    }
    input = body_get(body_of_text(text), "input");
    /* The list is the last member, which saves measuring it. */
    if (body_type(previous) != BODY_STRING || body_type(input) != BODY_ARRAY ||
        text.n - body_offset(input) < 3 ||
        json_parse_loose_raw(slice_of(text.p + body_offset(previous), body_size(previous)),
                             &ret->doc) != 0) {
        return false;
    }
    chunkq_add_copy(&ret->items, text.p + body_offset(input) + 1, text.n - body_offset(input) - 3);
    return true;
}

static enum step_result stored_begin(struct req *r);

static enum step_result stored_accept(struct stored_items *s, struct slice name, struct slice value)
{
    struct req *r = s->req;
    struct stored_value *read = arena_alloc(r->arena, sizeof *read);
    struct slice customer;

    if (slice_ends(name, SLICE(SUCCESSOR))) {
        s->successor = arena_slice(r->arena, value);
        return borrow_step(r, r->body.data.n_bytes, stored_begin, req_resume);
    }
    value = stored_items_open(r, value, &customer);
    stored_note_owner(s, customer);
    s->bytes += value.n;
    if (s->bytes > r->worker->body_bytes_max || ++s->n_reads > READS_MAX) {
        return req_fail(r, 413, "request_too_large",
                        "The responses that the request refers to are too many, or exceed the "
                        "limit of %llu bytes (the node setting limits.body).",
                        (unsigned long long)r->worker->body_bytes_max);
    }
    if (value.n == 0 || !stored_split(name, value, read)) {
        return stored_not_found(s);
    }
    (void)strmap_put(&s->values, name, read);
    return req_body_reserve(r, r->body.data.n_bytes + s->bytes, &r->error) ? stored_continue(s)
                                                                           : STEP_REFUSED;
}

static void stored_on_read(void *owner, struct slice value)
{
    struct stored_read read = *(struct stored_read *)owner;

    mem_free(owner);
    if (read.of != NULL) {
        read.of->read = NULL;
        req_resume(read.of->req, stored_accept(read.of, read.name, value));
    }
    read.worker->n_background--;
    req_worker_check_idle(read.worker);
}

static void stored_cancel(struct req *r)
{
    struct stored_items *s = filter_state(r, &stored_items_filter);

    if (s->read != NULL) {
        s->read->of = NULL;
        s->read = NULL;
    }
}

static bool stored_use_successor(const struct stored_items *s)
{
    struct body_edit e;
    const struct slice settings = body_edit_begin(&e, req_body(s->req), BODY_SETTINGS);

    body_edit_replace(&e, body_get(body_of_text(settings), PREVIOUS), s->successor);
    return call_edit_end(call_of(s->req), &e, true);
}

/* Returns STEP_AGAIN if there is something to expand. Ids that a provider made are left for it to
 * resolve. */
static enum step_result stored_begin(struct req *r)
{
    struct stored_items *s = filter_state(r, &stored_items_filter);
    yyjson_val *request, *input, *item;
    struct slice previous;
    bool refers = false;
    size_t i, n;

    if (s->successor.n > 0 && !stored_use_successor(s)) {
        return STEP_REFUSED;
    }
    if (!body_may_have(req_body(r), "*" STORED_ID_MARK "*")) {
        return STEP_NEXT;
    }
    s->edit = arena_alloc(r->arena, sizeof *s->edit);
    (void)json_parse_loose_raw(body_edit_begin(s->edit, req_body(r), BODY_STRUCTURE), &s->request);
    request = yyjson_doc_get_root(s->request);
    input = yyjson_obj_get(request, "input");
    previous = json_slice(yyjson_obj_get(request, PREVIOUS));
    s->previous = s->wanted = arena_slice(r->arena, stored_id_request(previous));
    yyjson_arr_foreach(input, i, n, item)
    {
        refers = refers || stored_reference(item).n > 0;
    }
    if (s->previous.n > 0) {
        call_of(r)->previous_response =
            slice_str(arena_join(r->arena, SLICE("resp_"), s->previous));
    } else if (!refers) {
        stored_forget_values(s);
        return STEP_NEXT;
    }
    s->item =
        yyjson_arr_iter_init(input, &s->unchecked) ? yyjson_arr_iter_next(&s->unchecked) : NULL;
    return STEP_AGAIN;
}

static void stored_keep_input(struct stored_items *s)
{
    const struct chunkq *bytes = &s->req->body.data;
    const struct body request = req_body(s->req), input = body_get(request, "input");
    struct body_iter it;

    chunkq_init(&s->input);
    chunkq_init(&s->body);
    body_iter_init(&it, input);
    if (body_is_bulky(request) && body_type(input) == BODY_ARRAY && body_next(&it)) {
        chunkq_share_range(&s->input, bytes, body_offset(input) + 1,
                           body_offset(input) + body_size(input) - 1);
    } else {
        chunkq_share(&s->body, bytes);
    }
}

/* Returns the retention of the team's content if that limits its responses, or else UINT64_MAX. */
static uint64_t stored_retention_ms(const struct req *r)
{
    const struct view_team *team = view_team_find(r->view, r->caller.key);

    return team != NULL && team->sets_responses_keep ? UINT64_MAX : record_policy_keep_ms(r);
}

uint64_t stored_items_keep_ms(const struct req *r)
{
    const struct view_team *team;
    uint64_t keep_ms, retention_ms;

    if (r->worker->items == NULL) {
        return 0;
    }
    team = view_team_find(r->view, r->caller.key);
    keep_ms = team != NULL ? team->responses_keep_ms : TEAM_RESPONSES_KEEP_MS;
    retention_ms = stored_retention_ms(r);
    return keep_ms < retention_ms ? keep_ms : retention_ms;
}

/* The retention may have been shortened since the value got its expiry time. */
struct slice stored_items_open(const struct req *r, struct slice value, struct slice *ret_customer)
{
    return origin_unless_erased(r, value, stored_retention_ms(r), ret_customer);
}

static enum step_result stored_run(struct req *r)
{
    struct stored_items *s;
    uint64_t keep_ms;

    if (!responses_body_applies(r)) {
        return STEP_NEXT;
    }
    s = filter_state(r, &stored_items_filter);
    if (s != NULL) {
        return stored_continue(s); /* stored_begin() has found references. */
    }
    keep_ms = stored_items_keep_ms(r);
    if (keep_ms == 0) {
        return STEP_NEXT;
    }
    s = filter_attach(r, &stored_items_filter, sizeof *s);
    s->req = r;
    s->keep_ms = keep_ms;
    stored_keep_input(s);
    s->previous = SLICE("");
    strmap_init(&s->values);
    sse_init(&s->events, UPSTREAM_JSON_BYTES_MAX);
    buf_init(&s->output, ITEM_VALUE_BYTES_MAX - 2);
    call_of(r)->stores_items = true;
    if (call_of(r)->facts->state) {
        const struct slice previous = body_string(body_get(req_body(r), PREVIOUS), r->arena);

        if (previous.n > 0 && stored_id_request(previous).n == 0) {
            stored_start_read(s, slice_str(arena_join(r->arena, previous, SLICE(SUCCESSOR))),
                              ITEM_HERE);
            return STEP_WAIT;
        }
    }
    return borrow_step(r, r->body.data.n_bytes, stored_begin, req_resume);
}

/* --- a first id in a path --- */

struct stored_path {
    struct req_worker *worker;
    struct req *req; /* NULL once it is gone. */
};

/* Another endpoint deletes a response that the gateway stores. */
static void stored_redirect(struct req *r, struct slice successor)
{
    struct exchange_request q = *exchange_request(r->exchange);
    const size_t head = sizeof RESPONSES - 1 + r->params[0].n;
    const struct slice id = percent_encode_copy(
        r->arena, body_string(body_of_text(successor), r->arena), PERCENT_UNRESERVED);
    struct endpoint_match m;

    q.path = slice_str(arena_printf(r->arena, RESPONSES "%.*s%.*s", SLICE_FMT(id),
                                    SLICE_FMT(slice_of(q.path.p + head, q.path.n - head))));
    endpoint_find(r->worker, &q, endpoint_method(q.method), &m);
    if (m.endpoint != NULL && m.allowed == 0) {
        exchange_set_path(r->exchange, q.path);
        r->endpoint = m.endpoint;
        memcpy(r->params, m.params, sizeof r->params);
    }
}

static void stored_on_path_read(void *owner, struct slice successor)
{
    const struct stored_path path = *(struct stored_path *)owner;

    mem_free(owner);
    if (path.req != NULL) {
        if (successor.n > 0) {
            stored_redirect(path.req, successor);
        }
        req_resume(path.req, STEP_NEXT);
    }
    path.worker->n_background--;
    req_worker_check_idle(path.worker);
}

static enum step_result stored_read_path(struct req *r)
{
    struct slice id = r->params[0];

    if (id.n == 0 || r->worker->items == NULL || stored_id_request(id).n > 0 ||
        !slice_starts(exchange_request(r->exchange)->path, SLICE(RESPONSES))) {
        return STEP_NEXT;
    }
    id = percent_decode(r->arena, id);
    r->step_state = mem_dup(&(struct stored_path){r->worker, r}, sizeof(struct stored_path));
    r->worker->n_background++;
    item_store_get(r->worker->items, req_owner(r),
                   slice_str(arena_join(r->arena, id, SLICE(SUCCESSOR))), ITEM_HERE,
                   r->worker->mailbox, stored_on_path_read, r->step_state);
    return STEP_WAIT;
}

static void stored_cancel_path(struct req *r)
{
    ((struct stored_path *)r->step_state)->req = NULL;
}

/* --- storing --- */

static void stored_put(struct stored_items *s, const char *part, struct buf *value)
{
    struct req *r = s->req;

    if (value->full) {
        record_why(r->record,
                   "The response was not stored, because it or its input exceeds %u MiB.",
                   ITEM_VALUE_BYTES_MAX >> 20);
    } else {
        item_store_put(r->worker->items, req_owner(r),
                       slice_str(arena_join(r->arena, s->id, slice_str(part))), s->keep_ms, value);
    }
    buf_deinit(value);
}

static void stored_put_input(struct stored_items *s)
{
    const size_t n = s->body.n_bytes;
    char *body = mem_alloc(n + JSON_ROOM);
    yyjson_doc *doc = NULL;
    struct buf items, value;
    struct jsonw w;

    buf_init(&items, ITEM_VALUE_BYTES_MAX);
    if (n > 0 && json_parse_in_place(body, chunkq_peek(&s->body, 0, body, n), &doc) == 0) {
        stored_add_input(NULL, &items, yyjson_obj_get(yyjson_doc_get_root(doc), "input"));
    }
    buf_init(&value, ITEM_VALUE_BYTES_MAX);
    origin_write(s->req, &value);
    jsonw_init(&w, &value);
    jsonw_obj(&w);
    jsonw_kslice(&w, "previous", s->previous);
    jsonw_key(&w, "input");
    jsonw_arr(&w);
    (void)buf_reserve(&value, items.n + s->input.n_bytes + 2);
    buf_add_slice(&value, buf_slice(&items));
    for (const struct chunk *c = s->input.first; c != NULL && !value.full; c = c->next) {
        buf_add(&value, c->p, c->n);
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    value.full = value.full || items.full;
    stored_put(s, STORED_ITEMS_INPUT, &value);
    buf_deinit(&items);
    yyjson_doc_free(doc);
    mem_free(body);
}

/* @output is the response's list of items, or NULL for those that its stream has finished. */
static void stored_finish(struct stored_items *s, yyjson_val *output)
{
    struct buf value;

    s->is_over = s->is_stored = true;
    buf_init(&value, ITEM_VALUE_BYTES_MAX);
    origin_write(s->req, &value);
    if (output != NULL) {
        responses_body_value(&value, output);
    } else {
        struct jsonw w;
        jsonw_init(&w, &value);
        jsonw_arr(&w);
        buf_add_slice(&value, buf_slice(&s->output));
        jsonw_arr_end(&w);
        value.full = value.full || s->output.full;
    }
    stored_put(s, STORED_ITEMS_OUTPUT, &value);
    stored_put_input(s);
}

void stored_items_put_summary(struct req *r, struct slice json)
{
    struct stored_items *s = filter_state(r, &stored_items_filter);
    struct buf value;

    if (s != NULL && s->is_stored) {
        buf_init(&value, ITEM_VALUE_BYTES_MAX);
        origin_write(r, &value);
        buf_add_slice(&value, json);
        stored_put(s, STORED_ITEMS_SUMMARY, &value);
    }
}

/* The team may have kept responses for longer when this one was stored. */
void stored_items_delete(struct req *r, struct slice id)
{
    static const char *const parts[] = {STORED_ITEMS_SUMMARY, STORED_ITEMS_OUTPUT,
                                        STORED_ITEMS_INPUT};
    const uint64_t keep_ms = stored_items_keep_ms(r);

    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        item_store_delete(r->worker->items, req_owner(r),
                          slice_str(arena_join(r->arena, id, slice_str(parts[i]))),
                          keep_ms > TEAM_RESPONSES_KEEP_MS ? keep_ms : TEAM_RESPONSES_KEEP_MS);
    }
}

/* The translator has set `store`. A response from the cache has the id of the first request. */
static void stored_see_response(struct stored_items *s, yyjson_val *response)
{
    s->id =
        arena_slice(s->req->arena, stored_id_request(json_slice(yyjson_obj_get(response, "id"))));
    s->is_over = s->id.n == 0 || !yyjson_is_true(yyjson_obj_get(response, "store"));
}

static void stored_on_event(void *arg, const struct sse_event *e)
{
    struct stored_items *s = arg;
    bool is_item = slice_eq(e->event, SLICE("response.output_item.done"));
    bool is_last = slice_eq(e->event, SLICE("response.completed")) ||
                   slice_eq(e->event, SLICE("response.incomplete"));
    yyjson_doc *doc = NULL;
    yyjson_val *event;

    if (s->is_over || e->is_comment || (s->id.n > 0 && !is_item && !is_last)) {
        return;
    }
    /* A restarted stream can go on with a provider's own items. */
    if (s->id.n > 0 || body_may_have(body_of_text(e->data), "*" STORED_ID_MARK "*")) {
        (void)json_parse_loose_raw(e->data, &doc);
    }
    event = yyjson_doc_get_root(doc);
    if (s->id.n == 0) {
        stored_see_response(s, yyjson_obj_get(event, "response"));
    } else if (is_item) {
        responses_body_value(responses_body_next(&s->output), yyjson_obj_get(event, "item"));
    } else {
        stored_finish(s, yyjson_obj_get(responses_body_final(event), "output"));
    }
    yyjson_doc_free(doc);
}

/* Both hooks run before the bytes are sent, so the client's next request finds the response. */
static void stored_on_document(void *state, struct body_document *doc)
{
    struct stored_items *s = state;
    yyjson_val *response;

    /* A provider's own response is not worth a tree. */
    if (!body_starts(body_get(body_of_chunks(doc->bytes), "id"), SLICE("resp" STORED_ID_MARK))) {
        return;
    }
    response = body_document_root(doc);
    stored_see_response(s, response);
    if (!s->is_over) {
        stored_finish(s, yyjson_obj_get(response, "output"));
    }
}

/* Nothing has been read since the provider's id. If translation has made the second, the response
 * is stored here. */
static void stored_follow_restart(struct stored_items *s, const struct seam *seam)
{
    struct req *r = s->req;
    struct slice first, second;

    if (!seam_has_two_ids(seam, &first, &second)) {
        return;
    }
    first = body_string(body_of_text(first), r->arena);
    item_store_spread(r->worker->items, req_owner(r),
                      slice_str(arena_join(r->arena, first, SLICE(SUCCESSOR))), s->keep_ms, second);
    s->has_successor = true;
    s->id = arena_slice(r->arena, stored_id_request(body_string(body_of_text(second), r->arena)));
    s->is_over = s->id.n == 0;
    sse_deinit(&s->events);
    sse_init(&s->events, UPSTREAM_JSON_BYTES_MAX);
}

static void stored_on_output(void *state, struct chunkq *q, enum filter_output part)
{
    struct stored_items *s = state;

    (void)part;
    if (call_of(s->req)->seam != NULL && !s->has_successor) {
        stored_follow_restart(s, call_of(s->req)->seam);
    }
    if (call_of(s->req)->facts->stream) {
        for (const struct chunk *c = q->first; c != NULL && !s->is_over; c = c->next) {
            (void)sse_feed(&s->events, c->p, c->n, stored_on_event, s);
        }
    }
}

/* A client can refer to the finished items of a stream that it has interrupted. */
static void stored_end(void *state)
{
    struct stored_items *s = state;

    if (!s->is_over && s->output.n > 0) {
        stored_finish(s, NULL);
    }
    stored_forget_values(s);
    strmap_deinit(&s->values);
    chunkq_deinit(&s->input);
    chunkq_deinit(&s->body);
    sse_deinit(&s->events);
    buf_deinit(&s->output);
}

const struct filter stored_items_filter = {
    "stored_items",
    .request = {.run = stored_read_path, .cancel = stored_cancel_path},
    .rewrite = {.run = stored_run, .cancel = stored_cancel},
    .access.run = stored_check_owners,
    .output = stored_on_output,
    .document = stored_on_document,
    .stage = STAGE_READ,
    .end = stored_end};

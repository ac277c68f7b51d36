/* Returns and deletes the interactions that the gateway has stored, and deletes its translated
 * responses. No provider is asked. */
#include "base/jsonw.h"
#include "base/mem.h"
#include "base/text/split.h"
#include "node/filters/stored_items.h"
#include "node/llm/translate/interactions/interactions.h"
#include "node/pipeline/request/customer.h"
#include "node/pipeline/request/offload/borrow.h"
#include "node/policy/items/item_store.h"
#include "node/policy/items/stored_id.h"

#define KEPT_RESPONSES "/v1/responses/"

/* A read can outlive its request, so it is on the heap. */
struct kept_read {
    struct req_worker *worker;
    struct req *req; /* NULL once the request is gone. */
};

struct kept {
    struct slice id; /* That of the request that created the interaction. */
    struct kept_read *read;
    struct slice summary, output; /* Each is empty until it has been read. */
    struct buf response;
};

static void kept_on_read(void *owner, struct slice value);

static enum step_result kept_read(struct req *r, const char *part)
{
    struct kept *k = r->ctx;

    k->read = mem_dup(&(struct kept_read){r->worker, r}, sizeof *k->read);
    r->worker->n_background++;
    item_store_get(r->worker->items, req_owner(r),
                   slice_str(arena_join(r->arena, k->id, slice_str(part))), ITEM_ANYWHERE,
                   r->worker->mailbox, kept_on_read, k->read);
    return STEP_WAIT;
}

static bool kept_is_response(const struct req *r)
{
    return slice_starts(exchange_request(r->exchange)->path, SLICE(KEPT_RESPONSES));
}

static enum step_result kept_not_found(struct req *r)
{
    return req_fail(r, 404, "not_found",
                    "The %s \"%.*s\" was not found. It has expired or been deleted, "
                    "belongs to someone else, or was not stored.",
                    kept_is_response(r) ? "response" : "interaction", SLICE_FMT(r->params[0]));
}

static enum step_result kept_respond(struct req *r)
{
    struct kept *k = r->ctx;
    struct headers h;

    headers_init(&h, r->arena);
    return req_respond_json(r, 200, &h, &k->response);
}

static enum step_result kept_write(struct req *r)
{
    struct kept *k = r->ctx;
    yyjson_doc *doc = NULL;
    struct jsonw w;

    if (json_parse_loose_raw(k->output, &doc) != 0) {
        return kept_not_found(r);
    }
    jsonw_init_obj(&w, &k->response);
    jsonw_items(&w, k->summary);
    interactions_write_steps(&w, yyjson_doc_get_root(doc));
    jsonw_obj_end(&w);
    yyjson_doc_free(doc);
    return STEP_AGAIN;
}

static enum step_result kept_accept(struct req *r, struct slice value)
{
    struct kept *k = r->ctx;
    struct slice customer;

    value = stored_items_open(r, value, &customer);
    if (value.n == 0 || !spec_object_is_for(customer, customer_attributes(r))) {
        return kept_not_found(r);
    }
    if (slice_eq(exchange_request(r->exchange)->method, SLICE("DELETE"))) {
        struct jsonw w;
        stored_items_delete(r, k->id);
        jsonw_init_obj(&w, &k->response);
        if (kept_is_response(r)) {
            jsonw_kslice(&w, "id", r->params[0]);
            jsonw_kstr(&w, "object", "response");
            jsonw_kbool(&w, "deleted", true);
        }
        jsonw_obj_end(&w);
        return kept_respond(r);
    }
    if (k->summary.n == 0) {
        k->summary = arena_slice(r->arena, value);
        return kept_read(r, STORED_ITEMS_OUTPUT);
    }
    k->output = arena_slice(r->arena, value);
    return borrow_step(r, value.n, kept_write, req_resume);
}

static void kept_on_read(void *owner, struct slice value)
{
    const struct kept_read read = *(struct kept_read *)owner;

    mem_free(owner);
    if (read.req != NULL) {
        ((struct kept *)read.req->ctx)->read = NULL;
        req_resume(read.req, kept_accept(read.req, value));
    }
    read.worker->n_background--;
    req_worker_check_idle(read.worker);
}

static enum step_result kept_check_query(struct req *r)
{
    for (struct slice query = exchange_request(r->exchange)->query; query.n > 0;) {
        const struct slice pair = split_next(&query, '&');
        if (slice_ieq(pair, SLICE("stream=true")) || slice_ieq(pair, SLICE("include_input=true"))) {
            return req_fail(r, 400, "unsupported_parameter",
                            "`%.*s` is not supported: a stored interaction is returned in one "
                            "piece, and without its input.",
                            SLICE_FMT(pair));
        }
    }
    return STEP_NEXT;
}

/* It runs again once the response has been written. */
static enum step_result kept_run(struct req *r)
{
    const bool deletes = slice_eq(exchange_request(r->exchange)->method, SLICE("DELETE"));
    struct kept *k = r->ctx;

    if (k != NULL) {
        return kept_respond(r);
    }
    k = r->ctx = arena_zalloc(r->arena, sizeof *k);
    k->id = stored_id_request(r->params[0]);
    buf_init(&k->response, INT32_MAX);
    if (!req_attribution_read(r)) {
        return STEP_REFUSED;
    }
    if (k->id.n == 0 || r->worker->items == NULL) {
        return kept_not_found(r);
    }
    /* An interrupted stream has items but no summary, and can be deleted too. */
    return kept_read(r, deletes ? STORED_ITEMS_OUTPUT : STORED_ITEMS_SUMMARY);
}

static void kept_cancel(struct req *r)
{
    struct kept *k = r->ctx;

    if (k->read != NULL) {
        k->read->req = NULL;
        k->read = NULL;
    }
}

static void kept_end(struct req *r)
{
    buf_deinit(&((struct kept *)r->ctx)->response);
}

const struct handler interactions_stored_handler = {.has_dialect = true,
                                                    .dialect = DIALECT_RESPONSES,
                                                    .check = kept_check_query,
                                                    .run = kept_run,
                                                    .cancel = kept_cancel,
                                                    .end = kept_end};

static bool kept_accepts_response(const struct req_worker *w, const struct exchange_request *q)
{
    const size_t n = sizeof KEPT_RESPONSES - 1;

    (void)w;
    return stored_id_request(slice_of(q->path.p + n, q->path.n - n)).n > 0;
}

const struct handler responses_stored_handler = {.accepts = kept_accepts_response,
                                                 .shares_path = true,
                                                 .has_dialect = true,
                                                 .dialect = DIALECT_RESPONSES,
                                                 .run = kept_run,
                                                 .cancel = kept_cancel,
                                                 .end = kept_end};

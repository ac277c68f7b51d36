/* The revision 2025-03-26 allows an array of messages. Each becomes a request of its own to this
 * node, one after the other, so that all checks and charges apply to it. */
#include "node/endpoints/mcp/mcp_i.h"
#include "node/http/server/subrequest.h"

#define BATCH_MESSAGES_MAX 32

struct mcp_batch {
    struct slice messages[BATCH_MESSAGES_MAX];
    size_t n, at;
    struct headers headers;
    struct subrequest *inner;
    char inner_id[RECORD_ID_BYTES];
    struct chunkq response; /* Of @inner. */
    struct chunkq out;
};

static void batch_on_response(void *owner, int status, struct slice unused);

static void batch_on_head(void *owner, int status, const struct headers *h)
{
    struct mcp_batch *b = ((struct mcp_exchange *)owner)->batch;

    (void)status;
    (void)slice_copy_str(headers_get(h, "x-request-id"), b->inner_id, sizeof b->inner_id);
}

/* The client knows only the ID of the batch, so that must lead to the records of its messages. */
static void batch_name_record(struct req *r, const struct mcp_batch *b)
{
    struct record inner;

    if (!record_ring_find(&r->worker->records, slice_str(b->inner_id), &inner)) {
        return;
    }
    if (r->log.only_errors) {
        r->log.only_errors = false;
        r->log.rpc_method = SLICE("batch");
        memcpy(r->record->provider, inner.provider, sizeof inner.provider);
        record_why(r->record, "The calls of this batch have their own records:");
    }
    record_why(r->record, "%s", b->inner_id);
}

static void batch_send(void *owner)
{
    struct mcp_exchange *x = owner;
    struct mcp_batch *b = x->batch;
    struct exchange *e = x->req->exchange;

    b->inner_id[0] = 0;
    b->inner =
        subrequest_start_into(e, exchange_request(e)->path, &b->headers, b->messages[b->at++],
                              &b->response, batch_on_head, batch_on_response, x);
}

static void batch_on_response(void *owner, int status, struct slice unused)
{
    struct mcp_exchange *x = owner;
    struct mcp_batch *b = x->batch;

    (void)unused;
    b->inner = NULL;
    batch_name_record(x->req, b);
    if (status == 401 || status == 404) { /* These concern the whole batch. */
        req_resume(x->req, mcp_respond_take(x, status, &b->response));
        return;
    }
    if (!chunkq_empty(&b->response)) {
        chunkq_add_copy(&b->out, chunkq_empty(&b->out) ? "[" : ",", 1);
        chunkq_move(&b->out, &b->response);
    }
    if (status == 0 || b->out.n_bytes >= MCP_OUTPUT_BYTES_MAX) {
        req_resume(x->req, req_fail(x->req, 502, "upstream_bad_response",
                                    "The responses to the batch are too large."));
    } else if (b->at < b->n) {
        batch_send(x);
    } else if (chunkq_empty(&b->out)) {
        req_resume(x->req, mcp_respond(x, 202, SLICE("")));
    } else {
        chunkq_add_copy(&b->out, "]", 1);
        req_resume(x->req, mcp_respond_take(x, 200, &b->out));
    }
}

/* An array is not a message, but the parser still yields its values, within the limits of one. */
static enum step_result batch_check(struct mcp_exchange *x, int code, const struct errmsg *err)
{
    yyjson_mut_val *root = yyjson_mut_doc_get_root(x->in.doc);
    yyjson_mut_arr_iter iter = yyjson_mut_arr_iter_with(root);

    if (root == NULL) {
        return mcp_refuse(x, 400, (enum mcp_error)code, "The batch is not valid: %s.", err->text);
    }
    if (iter.max == 0 || iter.max > BATCH_MESSAGES_MAX) {
        return mcp_refuse(x, 400, MCP_INVALID_REQUEST, "A batch must have 1 to %d messages.",
                          BATCH_MESSAGES_MAX);
    }
    for (yyjson_mut_val *v; (v = yyjson_mut_arr_iter_next(&iter)) != NULL;) {
        if (yyjson_mut_equals_str(mcp_get(v, "method"), "initialize")) {
            return mcp_refuse(x, 400, MCP_INVALID_REQUEST, "initialize cannot be in a batch.");
        }
    }
    return STEP_NEXT;
}

static void batch_split(void *owner, struct arena *a)
{
    struct mcp_exchange *x = owner;
    struct mcp_batch *b = x->batch;
    yyjson_mut_arr_iter iter = yyjson_mut_arr_iter_with(yyjson_mut_doc_get_root(x->in.doc));

    for (yyjson_mut_val *v; (v = yyjson_mut_arr_iter_next(&iter)) != NULL;) {
        b->messages[b->n++] = mcp_json_text(v, a);
    }
}

enum step_result mcp_batch_start(struct mcp_exchange *x, int code, const struct errmsg *err)
{
    struct req *r = x->req;

    if (x->version.n > 0 && !slice_eq(x->version, SLICE(MCP_VERSION_BATCHES))) {
        return mcp_refuse(x, 400, MCP_INVALID_REQUEST,
                          "Only the protocol version " MCP_VERSION_BATCHES " has batches.");
    }
    x->batch = arena_zalloc(r->arena, sizeof *x->batch);
    if (batch_check(x, code, err) != STEP_NEXT) {
        return STEP_REFUSED;
    }
    headers_init(&x->batch->headers, r->arena);
    headers_copy(&x->batch->headers, &exchange_request(r->exchange)->headers);
    headers_remove(&x->batch->headers, "accept"); /* Each response must be one document. */
    headers_remove(&x->batch->headers, "origin");
    headers_remove(&x->batch->headers, "expect");
    r->log.only_errors = true;
    if (borrow_run(
            r, &(struct borrow){
                   .bytes = x->in.text.n, .run = batch_split, .done = batch_send, .owner = x})) {
        batch_send(x);
    }
    return STEP_WAIT;
}

void mcp_batch_stop(struct mcp_exchange *x)
{
    if (x->batch == NULL) {
        return;
    }
    if (x->batch->inner != NULL) {
        subrequest_cancel(x->batch->inner);
    }
    chunkq_deinit(&x->batch->response);
    chunkq_deinit(&x->batch->out);
    x->batch = NULL;
}

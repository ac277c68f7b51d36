/* Langfuse's score configs, annotation queues and comments. */
#include "base/mem.h"
#include "node/endpoints/observability/langfuse/list.h"
#include "node/telemetry/annotations/annotations.h"

struct lnote {
    struct annotations_call call;
    struct req_worker *worker;
    struct sdk_request *sdk; /* NULL once the client has disconnected. */
    uint64_t page;
    atomic_bool client_left;
};

static void lnote_write_outcome(struct jsonw *w, const struct annotations_call *c)
{
    jsonw_obj(w);
    if (c->action == ANNOTATIONS_DELETE) {
        jsonw_kbool(w, "success", true);
        jsonw_kstr(w, "message", "Deleted.");
    } else {
        annotations_write(w, c, &c->rows[0]);
    }
    jsonw_obj_end(w);
}

static enum step_result lnote_respond(struct lnote *n)
{
    const struct annotations_call *c = &n->call;
    struct sdk_request *t = n->sdk;
    struct jsonw w;
    struct buf out;

    if (c->http != 200) {
        return req_fail(t->req, c->http, c->code, "%s", c->err.text);
    }
    if (c->action == ANNOTATIONS_LIST && slice_eq(c->missing, SLICE("(limit)"))) {
        return sdk_incomplete(t, "The list reached a limit of queries, so it would be incomplete.");
    }
    t->missing = arena_slice(t->req->arena, c->missing);
    if (c->action != ANNOTATIONS_LIST) {
        buf_init(&out, SDK_RESPONSE_BYTES_MAX);
        jsonw_init(&w, &out);
        lnote_write_outcome(&w, c);
        return sdk_respond(t, 200, &out);
    }
    sdk_list_begin(&w, &out, "data");
    for (size_t i = 0; i < c->n; i++) {
        jsonw_obj(&w);
        annotations_write(&w, c, &c->rows[i]);
        jsonw_obj_end(&w);
    }
    return sdk_list_end(t, &w, &out, n->page, c->limit, c->total);
}

static void lnote_on_done(struct annotations_call *c)
{
    struct lnote *n = CONTAINER_OF(c, struct lnote, call);
    struct req_worker *worker = n->worker;

    worker->n_background--;
    if (n->sdk != NULL) {
        n->sdk->waiter = NULL;
        req_resume(n->sdk->req, lnote_respond(n));
    }
    annotations_end(c);
    mem_free(n);
    req_worker_check_idle(worker);
}

/* The method selects the action. A GET lists unless the path has the row's @id. */
static enum step_result lnote_run(struct sdk_request *t, enum row_kind kind, struct slice queue,
                                  struct slice id)
{
    const struct exchange_request *q = exchange_request(t->req->exchange);
    struct req_worker *worker = t->req->worker;
    uint64_t page, limit;
    struct lnote *n;

    if (!list_paging(t, 50, 1000, &page, &limit)) {
        return STEP_REFUSED;
    }
    n = mem_alloc(sizeof *n);
    *n = (struct lnote){.call = {.by = worker->finder,
                                 .reply = worker->mailbox,
                                 .done = lnote_on_done,
                                 .action = annotations_action_of(q->method, id),
                                 .queue = queue,
                                 .body = t->body,
                                 .query = q->query,
                                 .others = "page limit",
                                 .offset = (page - 1) * limit,
                                 .limit = limit},
                        .worker = worker,
                        .sdk = t,
                        .page = page};
    ingest_row_template(t->req, &n->call.row);
    n->call.row.kind = kind;
    n->call.row.id = id;
    n->call.client_left = &n->client_left;
    t->waiter = &n->sdk;
    t->waiter_stops = n->call.action == ANNOTATIONS_LIST ? &n->client_left : NULL;
    worker->n_background++;
    annotations_begin(&n->call);
    return STEP_WAIT;
}

static enum step_result langfuse_score_configs(struct sdk_request *t)
{
    return lnote_run(t, ROW_SCORE_CONFIG, SLICE(""), t->params[0]);
}

static enum step_result langfuse_queues(struct sdk_request *t)
{
    return lnote_run(t, ROW_QUEUE, SLICE(""), t->params[0]);
}

static enum step_result langfuse_queue_items(struct sdk_request *t)
{
    return lnote_run(t, ROW_QUEUE_ITEM, t->params[0], t->params[1]);
}

static enum step_result langfuse_assignments(struct sdk_request *t)
{
    return lnote_run(t, ROW_ASSIGNMENT, t->params[0], SLICE(""));
}

static enum step_result langfuse_comments(struct sdk_request *t)
{
    return lnote_run(t, ROW_COMMENT, SLICE(""), t->params[0]);
}

SDK_HANDLER(langfuse_score_configs, SDK_NEEDS_STORE);
SDK_HANDLER(langfuse_queues, SDK_NEEDS_STORE);
SDK_HANDLER(langfuse_queue_items, SDK_NEEDS_STORE);
SDK_HANDLER(langfuse_assignments, SDK_NEEDS_STORE);
SDK_HANDLER(langfuse_comments, SDK_NEEDS_STORE);

/* /v1/quorate/keys/self/parts: what a child key and its descendants have paid for. */
#include <stdatomic.h>

#include "base/jsonw.h"
#include "base/mem.h"
#include "base/memory_budget.h"
#include "node/gov/view/view_child.h"
#include "node/pipeline/request/req.h"
#include "node/telemetry/formats/url_params.h"
#include "node/telemetry/parts/savings.h"
#include "node/telemetry/query/trace_query.h"

#define CHILD_PARTS_AGE_MS_MAX (30 * UINT64_C(86400000))
#define CHILD_PARTS_BYTES_MAX  (1u << 20)
#define CHILD_PARTS_SLOTS      4

/* A team's reports share one of these, which leaves most of the node's queries to others. */
static _Atomic bool child_parts_slots[CHILD_PARTS_SLOTS];

struct child_parts {
    struct trace_query query;
    struct savings savings;
    struct req_worker *worker;
    size_t slot;
    struct req *req; /* NULL if the client has left. */
};

/* Thread: query. */
static void child_parts_on_row(void *query, const struct row *r)
{
    savings_add(&CONTAINER_OF(query, struct child_parts, query)->savings, r);
}

static enum step_result child_parts_respond(struct child_parts *p)
{
    const struct result doubts = {.warning = p->query.result.warning}; /* It names no node. */
    struct headers h;
    struct buf out;

    if (p->query.status != 0) {
        return req_fail(p->req, 503, "overloaded", "%s", p->query.err.text);
    }
    buf_init(&out, CHILD_PARTS_BYTES_MAX);
    savings_write(&p->savings, &doubts, &out);
    headers_init(&h, p->req->arena);
    headers_add_static(&h, SLICE("cache-control"), SLICE("no-store"));
    return req_respond_json(p->req, 200, &h, &out);
}

static void child_parts_on_done(struct trace_query *query)
{
    struct child_parts *p = CONTAINER_OF(query, struct child_parts, query);
    struct req_worker *worker = p->worker;
    struct req *r = p->req;

    atomic_store(&child_parts_slots[p->slot], false);
    if (r != NULL) {
        req_resume(r, child_parts_respond(p));
    }
    trace_query_end(query);
    savings_deinit(&p->savings);
    mem_free(p);
    worker->n_background--;
    req_worker_check_idle(worker);
}

static struct slice child_parts_statement(struct req *r, struct slice since)
{
    struct jsonw_object o;
    struct jsonw *w = jsonw_begin(&o);

    jsonw_kstr(w, "from", "requests");
    jsonw_kslice(w, "since", since);
    jsonw_kobj(w, "filter");
    jsonw_kstr(w, "field", "child_path");
    jsonw_kstr(w, "op", "starts_with");
    jsonw_kslice(w, "value", r->caller.key->child->path);
    jsonw_obj_end(w);
    return jsonw_finish(&o, r->arena);
}

static enum step_result child_parts_run(struct req *r)
{
    const struct url_params all = url_params_read(exchange_request(r->exchange)->query, r->arena);
    const struct slice since = all.n > 0 ? url_params_get(&all, SLICE("since")) : SLICE("1d");
    const size_t slot = slice_hash(r->caller.key->spec.team, 0) % memory_scaled(CHILD_PARTS_SLOTS);
    struct child_parts *p;
    uint64_t ms;

    r->log.only_errors = true;
    if (r->caller.key->child == NULL) {
        return req_fail(r, 404, "not_found",
                        "This is no child key. Use `quoratectl usage --by part`.");
    }
    if (all.n > 1 || scan_duration_ms(since, &ms) != 0 || ms == 0 || ms > CHILD_PARTS_AGE_MS_MAX) {
        return req_fail(r, 400, "invalid_request",
                        "This call takes only `since`, an age of up to 30d.");
    }
    if (atomic_exchange(&child_parts_slots[slot], true)) {
        return req_fail(r, 503, "overloaded", "Another such report is running. Retry shortly.");
    }
    p = r->ctx = mem_alloc(sizeof *p);
    *p = (struct child_parts){.query = {.by = r->worker->finder,
                                        .reply = r->worker->mailbox,
                                        .done = child_parts_on_done,
                                        .team = r->caller.key->spec.team,
                                        .each = child_parts_on_row},
                              .worker = r->worker,
                              .slot = slot,
                              .req = r};
    savings_init(&p->savings, PART_CHARGED);
    r->worker->n_background++;
    trace_query_begin(&p->query, child_parts_statement(r, since));
    return STEP_WAIT;
}

static void child_parts_cancel(struct req *r)
{
    struct child_parts *p = r->ctx;

    p->req = NULL;
    trace_query_cancel(&p->query);
}

const struct handler child_parts_handler = {.run = child_parts_run, .cancel = child_parts_cancel};

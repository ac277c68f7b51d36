#include "node/endpoints/system/child_parts.h"

#include <stdatomic.h>

#include "base/capacity/memory_budget.h"
#include "base/clock.h"
#include "base/jsonw.h"
#include "base/mem.h"
#include "node/telemetry/parts/savings.h"
#include "node/telemetry/query/trace_query.h"

#define CHILD_PARTS_WAIT_MS   3000
#define CHILD_PARTS_QUEUE_MS  30000
#define CHILD_PARTS_POLL_MS   40
#define CHILD_PARTS_SKEW_MS   60000
#define CHILD_PARTS_BYTES_MAX (1u << 20)
#define CHILD_PARTS_SLOTS     4

/* A team's reports take turns in one of these, which leaves most of the node's queries free. */
static _Atomic bool child_parts_slots[CHILD_PARTS_SLOTS];

struct child_parts {
    struct trace_query query;
    struct savings savings;
    struct req_worker *worker;
    _Atomic bool *slot;
    struct slice statement;
    struct timer timer; /* It runs whenever the query does not. */
    i128 awaited_pusd;
    uint64_t began_ms;
    struct req *req; /* NULL if the client has left. */
};

/* Thread: query. */
static void child_parts_on_row(void *query, const struct row *r)
{
    savings_add(&CONTAINER_OF(query, struct child_parts, query)->savings, r);
}

static enum step_result child_parts_respond(struct child_parts *p)
{
    const struct result caveats = {.warning = p->query.result.warning}; /* It names no node. */
    struct headers h;
    struct buf out;

    if (p->query.status != 0) {
        return req_fail(p->req, 503, "overloaded", "%s", p->query.err.text);
    }
    buf_init(&out, CHILD_PARTS_BYTES_MAX);
    savings_write(&p->savings, &caveats, &out);
    headers_init(&h, p->req->arena);
    headers_add_static(&h, SLICE("cache-control"), SLICE("no-store"));
    return req_respond_json(p->req, 200, &h, &out);
}

static void child_parts_on_done(struct trace_query *query)
{
    struct child_parts *p = CONTAINER_OF(query, struct child_parts, query);
    struct req_worker *worker = p->worker;
    const uint64_t age_ms = loop_now_ms(worker->loop) - p->began_ms;
    const bool waits = p->req != NULL && query->status == 0 &&
                       p->savings.total.pusd < p->awaited_pusd && age_ms < CHILD_PARTS_WAIT_MS;

    atomic_store(p->slot, false);
    if (p->req != NULL && !waits) {
        req_resume(p->req, child_parts_respond(p));
    }
    trace_query_end(query);
    savings_deinit(&p->savings);
    if (waits) {
        timer_start(&p->timer, CHILD_PARTS_POLL_MS + age_ms / 4);
    } else {
        mem_free(p);
    }
    worker->n_background--;
    req_worker_check_idle(worker);
}

static void child_parts_try(struct timer *t)
{
    struct child_parts *p = CONTAINER_OF(t, struct child_parts, timer);

    if (loop_now_ms(p->worker->loop) - p->began_ms > CHILD_PARTS_QUEUE_MS) {
        req_resume(p->req, req_fail(p->req, 503, "overloaded",
                                    "Too many such reports are running. Retry shortly."));
        mem_free(p);
        return;
    }
    if (atomic_exchange(p->slot, true)) {
        timer_start(t, 1 + rng_below(&p->worker->rng, CHILD_PARTS_POLL_MS));
        return;
    }
    p->query = (struct trace_query){.by = p->worker->finder,
                                    .reply = p->worker->mailbox,
                                    .done = child_parts_on_done,
                                    .team = p->req->caller.key->spec.team,
                                    .each = child_parts_on_row};
    savings_init(&p->savings, PART_CHARGED);
    p->worker->n_background++;
    trace_query_begin(&p->query, p->statement);
}

static enum step_result child_parts_run(struct req *r)
{
    timer_start(&((struct child_parts *)r->ctx)->timer, 1);
    return STEP_WAIT;
}

static void child_parts_cancel(struct req *r)
{
    struct child_parts *p = r->ctx;

    p->req = NULL;
    if (timer_is_running(&p->timer)) {
        timer_stop(&p->timer);
        mem_free(p);
    } else {
        trace_query_cancel(&p->query);
    }
}

static struct slice child_parts_statement(struct body key, struct arena *a)
{
    char since[CIVIL_TEXT_BYTES];
    struct jsonw_object o;
    struct jsonw *w = jsonw_begin(&o);
    int64_t ms = 0;

    (void)civil_parse(body_string_in(body_get(key, "created_at"), since, sizeof since).p, &ms);
    civil_text(ms - CHILD_PARTS_SKEW_MS, since);
    jsonw_kstr(w, "from", "requests");
    jsonw_kstr(w, "since", since);
    jsonw_kobj(w, "filter");
    jsonw_kstr(w, "field", "child_path");
    jsonw_kstr(w, "op", "starts_with");
    jsonw_kslice(w, "value", body_string(body_get(key, "path"), a));
    jsonw_obj_end(w);
    return jsonw_finish(&o, a);
}

enum step_result child_parts_begin(struct req *r, struct slice key)
{
    static const struct req_step step = {"parts", .run = child_parts_run,
                                         .cancel = child_parts_cancel};
    const size_t slot = slice_hash(r->caller.key->spec.team, 0) % memory_scaled(CHILD_PARTS_SLOTS);
    struct child_parts *p = r->ctx = mem_alloc(sizeof *p);
    const struct body k = body_of_text(key);
    i128 spent = 0, doubt = 0;

    if (!body_is(body_get(k, "status"), SLICE("active"))) {
        (void)amount_parse(body_string(body_get(k, "spent"), r->arena), OPERAND_DECIMALS, &spent);
        (void)amount_parse(body_string(body_get(k, "doubt"), r->arena), OPERAND_DECIMALS, &doubt);
    }
    *p = (struct child_parts){.worker = r->worker,
                              .slot = &child_parts_slots[slot],
                              .statement = child_parts_statement(k, r->arena),
                              .awaited_pusd = spent - doubt,
                              .began_ms = loop_now_ms(r->worker->loop),
                              .req = r};
    timer_init(&p->timer, r->worker->loop, child_parts_try);
    return req_continue_with(r, &step);
}

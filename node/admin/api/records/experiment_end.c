/* Stops or deletes an experiment, which any node may be running. That node reads the experiment's
 * row after each run (node/telemetry/evals/eval_experiment.c).
 *
 *   POST   datasets/NAME/experiments/stop  ?id=
 *   DELETE datasets/NAME/experiments       ?id= */
#include "base/clock.h"
#include "node/admin/api/api_i.h"
#include "node/telemetry/authored/write.h"
#include "node/telemetry/formats/report.h"
#include "node/telemetry/query/paged_query.h"
#include "node/telemetry/store/query.h"

#define ENDING_ID_BYTES_MAX 255
#define ENDING_ROWS_BYTES   (64u << 20)

struct ending { /* In the call's arena. */
    struct paged_query look;
    struct records_ingest write;
    struct errmsg err;
    struct call *call;
    bool deletes;
};

static void ending_reply(struct ending *e, bool is_repeat)
{
    struct jsonw w;

    jsonw_init_obj(&w, &e->call->out);
    jsonw_kslice(&w, "id", call_param(e->call, "id"));
    if (!e->deletes) {
        jsonw_kbool(&w, "repeated", is_repeat);
    }
    jsonw_obj_end(&w);
    call_reply(e->call, 200);
}

static void ending_on_stored(struct records_ingest *k)
{
    struct ending *e = CONTAINER_OF(k, struct ending, write);

    buf_deinit(&k->rows);
    if (k->status == 0) {
        ending_reply(e, false);
    } else {
        datasets_refuse(e->call, k->status, e->err.text);
    }
}

/* Appends a version of @r that changes only its code and its status. */
static void ending_mark(struct ending *e, const struct row *r, const char *code, uint64_t status)
{
    row_add(&e->write.rows,
            &(struct row){.kind = r->kind,
                          .id = r->id,
                          .trace = r->trace,
                          .team = r->team,
                          .dataset = r->dataset,
                          .code = slice_str(code),
                          .status = status,
                          .seen_us = (uint64_t)clock_cluster_ms(clock_system()) * 1000});
}

/* Appends the rows of the change. Returns why there can be none, or NULL. */
static const char *ending_change(struct ending *e)
{
    const struct paged_query *l = &e->look;
    const struct row *head = NULL;

    for (const struct row *r = l->rows; r < l->rows + l->n; r++) {
        head = r->kind == ROW_EXPERIMENT ? r : head;
        if (e->deletes && r->kind != ROW_ITEM) {
            ending_mark(e, r, DATA_DELETED, 0);
        }
    }
    if (e->deletes) {
        return l->more || e->write.rows.full
                   ? "The experiment is too large to be deleted alone. Delete its dataset."
                   : NULL;
    }
    if (head == NULL || head->key.n > 0) { /* Only an SDK writes with a key. */
        return "Your application runs this experiment, so stop it there.";
    }
    if (head->status != REPORT_FINISHED) {
        ending_mark(e, head, REPORT_STOPPED, REPORT_FINISHED);
    }
    return NULL;
}

static void ending_on_found(struct paged_query *l)
{
    struct ending *e = CONTAINER_OF(l, struct ending, look);
    const char *unavailable = l->unavailable;
    const bool exists = unavailable == NULL && l->n > 0;
    const char *why = exists ? ending_change(e) : NULL;
    struct call *c = e->call;

    paged_query_end(l);
    if (unavailable != NULL) {
        call_refuse(c, 503, "overloaded", "%s", unavailable);
    } else if (!exists) {
        call_refuse(c, 404, "not_found",
                    "The dataset has no such experiment. One that an SDK has sent only as traces "
                    "goes when they are erased.");
    } else if (why != NULL) {
        buf_deinit(&e->write.rows);
        call_refuse(c, 409, "conflict", "%s", why);
    } else if (e->write.rows.n == 0) {
        ending_reply(e, true);
    } else {
        e->write.reply = c->api->mailbox;
        e->write.done = ending_on_stored;
        authored_ingest(c->api->cfg.finder->authored, &e->write, &e->err);
    }
}

/* Runs on the Raft loop, which can look up the dataset. */
void experiment_end(struct call *c)
{
    struct ending *e = arena_zalloc(&c->arena, sizeof *e);
    struct spec spec;
    struct buf query;

    if (call_param(c, "id").n > ENDING_ID_BYTES_MAX) {
        call_error(c, 400, "invalid_request", "id: expected at most 255 bytes.");
        return;
    }
    if (!datasets_find(c, &spec)) {
        return;
    }
    e->call = c;
    e->deletes = slice_eq(c->method, SLICE("DELETE"));
    buf_init(&e->write.rows, ENDING_ROWS_BYTES);
    buf_init(&query, QUERY_BYTES_MAX);
    buf_add_str(&query, "content=0&lasting=1");
    query_add_param(&query, "team", spec.dataset.team);
    query_add_param(&query, "dataset", c->wanted);
    query_add_param(&query, "trace", call_param(c, "id"));
    paged_query_begin(&e->look, c->api->cfg.finder, buf_slice(&query), 0, NULL, c->api->mailbox,
                      ending_on_found);
    buf_deinit(&query);
}

#include "node/endpoints/observability/ingest.h"

#include "base/mem.h"
#include "node/telemetry/authored/write.h"

#define INGEST_ROWS_BYTES_MAX     (64u << 20)
#define INGEST_RESPONSE_BYTES_MAX (8u << 20)

struct ingest *ingest_new(struct req *r,
                          enum step_result (*on_stored)(struct req *r, struct ingest *k))
{
    struct ingest *k = mem_zalloc(sizeof *k);

    k->worker = r->worker;
    k->req = r;
    k->on_stored = on_stored;
    k->http = 200;
    buf_init(&k->write.rows, INGEST_ROWS_BYTES_MAX);
    buf_init(&k->response, INGEST_RESPONSE_BYTES_MAX);
    return k;
}

void ingest_free(struct ingest *k)
{
    buf_deinit(&k->write.rows);
    buf_deinit(&k->response);
    mem_free(k);
}

/* If this node's disk is full, the event reaches the other node. */
static enum step_result ingest_failed(struct req *r, int status)
{
    const char *why = status == Q_ENOSPC
                          ? "This node cannot store telemetry at the moment. Retry later."
                          : "The batch could not be replicated to another node yet. Retry later.";

    if (status == Q_ENOSPC) { /* Otherwise the rows are stored here and can be read. */
        ingest_report(r, why);
    }
    return req_fail(r, 503, "overloaded", "%s", why);
}

static enum step_result ingest_refused(struct req *r, int status, const char *why)
{
    if (status == Q_EQUOTA) {
        ingest_report(r, why);
        return req_fail(r, 403, "quota_exceeded", "%s", why);
    }
    return status == Q_ETOOBIG     ? ingest_refuse(r, 413, why)
           : status == Q_ENOTFOUND ? req_fail(r, 404, "not_found", "%s", why)
                                   : req_fail(r, 503, "overloaded", "%s", why);
}

static void ingest_done(struct records_ingest *done)
{
    struct ingest *k = CONTAINER_OF(done, struct ingest, write);
    struct req_worker *w = k->worker;
    struct req *r = k->req;
    enum step_result next = STEP_REFUSED;

    if (r != NULL) {
        *k->pending = NULL;
        next = done->status == 0         ? k->on_stored(r, k)
               : k->refusal.text[0] != 0 ? ingest_refused(r, done->status, k->refusal.text)
                                         : ingest_failed(r, done->status);
    }
    ingest_free(k);
    w->n_background--;
    if (r != NULL) {
        req_resume(r, next);
    }
    req_worker_check_idle(w);
}

enum step_result ingest_submit(struct req *r, struct ingest *k, struct ingest **pending)
{
    if (k->write.rows.full) {
        ingest_free(k);
        return ingest_refuse(r, 413,
                             "The batch expands to more than 64 MiB of records, or its spans "
                             "repeat more than 128 MiB of their resources and scopes. Send smaller "
                             "batches.");
    }
    k->worker->n_background++;
    k->write.reply = r->worker->mailbox;
    k->write.done = ingest_done;
    k->pending = pending;
    *pending = k;
    authored_ingest(r->worker->finder->authored, &k->write, &k->refusal);
    return STEP_WAIT;
}

void ingest_cancel(struct ingest *k)
{
    if (k != NULL) {
        *k->pending = NULL;
        k->req = NULL;
    }
}

void ingest_row_template(const struct req *r, struct row *ret)
{
    *ret = (struct row){.seen_us = (uint64_t)loop_cluster_ms(r->worker->loop) * 1000,
                        .node = r->worker->node,
                        .team = slice_str(r->record->team),
                        .key = slice_str(r->record->key)};
}

void ingest_report(struct req *r, const char *why)
{
    struct row row;

    ingest_row_template(r, &row);
    row.id = slice_str(r->id);
    row.at_us = row.seen_us;
    row.kind = ROW_EVENT;
    row.name = SLICE("spans refused");
    row.code = SLICE("invalid_request");
    row.why = slice_str(why);
    records_out_add(&r->worker->rows, &row);
}

enum step_result ingest_refuse(struct req *r, int http, const char *why)
{
    ingest_report(r, why);
    return req_fail(r, http, http == 413 ? "request_too_large" : "invalid_request", "%s", why);
}

enum step_result ingest_refuse_body(struct req *r, uint64_t bytes_max)
{
    return ingest_refuse(
        r, 413,
        arena_printf(r->arena,
                     "The batch exceeds the limit of %llu KiB. Configure the SDK to send "
                     "smaller batches.",
                     (unsigned long long)(bytes_max >> 10)));
}

#include "node/endpoints/observability/req_keep.h"

#include "base/mem.h"

#define KEEP_ROWS_MAX   (64u << 20)
#define KEEP_ANSWER_MAX (8u << 20)

struct req_keep *req_keep_new(struct req *r,
                              enum step_next (*kept)(struct req *r, struct req_keep *k))
{
    struct req_keep *k = mem_zalloc(sizeof *k);

    k->worker = r->worker;
    k->req = r;
    k->kept = kept;
    k->http = 200;
    buf_init(&k->keep.rows, KEEP_ROWS_MAX);
    buf_init(&k->answer, KEEP_ANSWER_MAX);
    return k;
}

void req_keep_free(struct req_keep *k)
{
    buf_deinit(&k->keep.rows);
    buf_deinit(&k->answer);
    mem_free(k);
}

/* Where this disk is full, the neighbour keeps the reason. */
static enum step_next keep_failed(struct req *r, int status)
{
    const char *why = status == Q_ENOSPC ? "This node can record nothing at the moment."
                                         : "No other node could take a copy yet.";

    if (status == Q_ENOSPC) { /* Else the rows are here, and can be read. */
        req_keep_tell(r, why);
    }
    return req_fail(r, 503, "overloaded", "%s", why);
}

static void keep_done(struct records_keep *done)
{
    struct req_keep *k = CONTAINER_OF(done, struct req_keep, keep);
    struct req_worker *w = k->worker;
    struct req *r = k->req;
    enum step_next next = STEP_REFUSED;

    if (r != NULL) {
        r->keeps = NULL;
        next = done->status == 0 ? k->kept(r, k) : keep_failed(r, done->status);
    }
    req_keep_free(k);
    w->n_away--;
    if (r != NULL) {
        req_resume(r, next);
    }
    req_maybe_idle(w);
}

enum step_next req_keep_wait(struct req *r, struct req_keep *k)
{
    if (k->keep.rows.full) {
        req_keep_free(k);
        return req_keep_refuse(r, 413,
                               "The batch makes over 64 MiB of records: send fewer at a time.");
    }
    k->worker->n_away++;
    k->keep.reply = r->worker->mailbox;
    k->keep.done = keep_done;
    r->keeps = k;
    records_keep(r->worker->rows.to, &k->keep);
    return STEP_WAIT;
}

void req_keep_leave(struct req *r)
{
    if (r->keeps != NULL) {
        r->keeps->req = NULL;
        r->keeps = NULL;
    }
}

/* --- the body --- */

enum step_next req_keep_body(struct req *r, size_t max)
{
    if (r->body_too_large || r->body.n_bytes > max) {
        r->body_bad = true;
        max = max < r->worker->body_bytes_max ? max : r->worker->body_bytes_max;
        return req_keep_refuse(
            r, 413,
            arena_printf(r->arena, "A batch is at most %zu KiB: let the SDK send fewer at a time.",
                         max >> 10));
    }
    return r->body_bad    ? req_keep_refuse(r, 400, "The body could not be read.")
           : r->body_done ? STEP_ON
                          : STEP_WAIT;
}

void req_body_flat(const struct req *r, struct buf *ret)
{
    buf_init(ret, r->body.n_bytes + 1);
    if (buf_reserve(ret, r->body.n_bytes + 1) != NULL) {
        ret->n = chunkq_peek(&r->body, 0, ret->p, r->body.n_bytes);
    }
}

/* --- what is said of it --- */

void req_row_like(const struct req *r, struct row *ret)
{
    *ret = (struct row){.seen_us = (uint64_t)loop_wall_ms(r->worker->loop) * 1000,
                        .node = r->worker->node,
                        .team = slice_str(r->record->team),
                        .key = slice_str(r->record->key)};
}

void req_keep_tell(struct req *r, const char *why)
{
    struct row row;

    req_row_like(r, &row);
    row.id = slice_str(r->id);
    row.at_us = row.seen_us;
    row.kind = ROW_EVENT;
    row.name = SLICE("spans refused");
    row.code = SLICE("invalid_request");
    row.why = slice_str(why);
    records_out_add(&r->worker->rows, &row);
}

enum step_next req_keep_refuse(struct req *r, int http, const char *why)
{
    req_keep_tell(r, why);
    return req_fail(r, http, http == 413 ? "request_too_large" : "invalid_request", "%s", why);
}

/* Runs queries on this node's store, or passes them to the archive. */
#include "node/telemetry/store/peer_calls.h"

#include "base/check.h"
#include "base/mem.h"
#include "node/telemetry/store/pending_read.h"
#include "node/telemetry/store/records_i.h"

#define RECORDS_RESULT_BYTES (64u << 20)
#define RECORDS_SEARCH_MS    2500 /* Peers wait for 3 s. */

/* The records thread works on a copy, because a stall lets the caller go on and free its query. */
struct query_job {
    struct records_query copy;
    struct pending_read read; /* Its `arg` is the caller's query. */
};

static void query_job_free(struct query_job *j)
{
    buf_deinit(&j->copy.query);
    buf_deinit(&j->copy.result);
    mem_free(j);
}

static void records_query_on_stall(void *arg, int status, struct slice response)
{
    struct records_query *a = arg;

    (void)response;
    a->status = status;
    a->done(a);
}

static void records_query_deliver(struct letter *l)
{
    struct records_query *a = CONTAINER_OF(l, struct records_query, letter);

    a->done(a);
}

void records_query_done(struct records_query *a, int status)
{
    struct query_job *j = CONTAINER_OF(a, struct query_job, copy);

    if (a->search != NULL) {
        if (status == 0) {
            search_result(a->search, &a->result);
        }
        search_free(a->search);
        a->records->n_searches--;
    }
    if (pending_read_end(a->records, &j->read)) {
        struct records_query *caller = j->read.arg;

        caller->status = status;
        caller->err = a->err;
        caller->result = a->result;
        buf_init(&a->result, 0);
        caller->letter.deliver = records_query_deliver;
        mailbox_send(caller->reply, &caller->letter);
    }
    query_job_free(j);
}

/* Runs one step. The message is then queued again, so that other work can run in between. */
static void records_on_query(struct letter *l)
{
    struct records_query *a = CONTAINER_OF(l, struct records_query, letter);
    struct records *r = a->records;

    if (a->to_archive && !r->closing) {
        r->cfg.archive->query(r->cfg.archive, a);
        return;
    }
    if (a->search == NULL) {
        records_flush(r);
    }
    if (a->to_archive || records_store(r) == NULL) {
        records_query_done(a, Q_EIO);
        return;
    }
    if (a->search == NULL) {
        a->search = search_new(buf_slice(&a->query), &a->err);
        a->began_ms = loop_now_ms(r->loop);
        if (a->search == NULL) {
            records_query_done(a, Q_EINVAL);
            return;
        }
        r->n_searches++;
        search_rows(a->search, buf_slice(&r->gather.rows)); /* Without flushing them. */
    }
    if (search_step(a->search, r->store, clock_mono_us(clock_system()) + RECORDS_STEP_US) ||
        r->closing || loop_now_ms(r->loop) >= a->began_ms + RECORDS_SEARCH_MS) {
        records_query_done(a, records_store(r) != NULL ? 0 : Q_EIO); /* It may have met damage. */
        return;
    }
    mailbox_send(r->mailbox, &a->letter);
}

void records_query_init(struct records_query *a, struct slice query, struct mailbox *reply,
                        void (*done)(struct records_query *a))
{
    *a = (struct records_query){.reply = reply, .done = done};
    buf_init(&a->query, query.n + 1);
    buf_add_slice(&a->query, query);
    buf_init(&a->result, RECORDS_RESULT_BYTES);
}

void records_query(struct records *r, struct records_query *a)
{
    struct query_job *j = mem_alloc(sizeof *j);

    ASSERT(a->result.p == NULL);
    *j = (struct query_job){*a, {.reply = a->reply, .done = records_query_on_stall, .arg = a}};
    buf_init(&j->copy.query, a->query.n + 1);
    buf_add_slice(&j->copy.query, buf_slice(&a->query));
    j->copy.records = r;
    j->copy.letter = (struct letter){.deliver = records_on_query};
    if (pending_read_begin(r, &j->read)) {
        mailbox_send(r->mailbox, &j->copy.letter);
    } else {
        query_job_free(j);
    }
}

struct coverage *records_coverage(struct records *r)
{
    return &r->coverage;
}

const char *records_archive_name(const struct records *r)
{
    return r->cfg.archive != NULL ? r->cfg.archive->name : NULL;
}

/* Runs queries on this node's store, or passes them to the archive. */
#include "node/telemetry/store/ask.h"

#include "base/check.h"
#include "node/telemetry/store/records_i.h"

#define RECORDS_RESULT_BYTES (64u << 20)

static void records_query_deliver(struct letter *l)
{
    struct records_ask *a = CONTAINER_OF(l, struct records_ask, letter);

    a->done(a);
}

void records_answered(struct records_ask *a, int status)
{
    a->status = status;
    if (a->search != NULL) {
        search_answer(a->search, &a->answer);
        search_free(a->search);
    }
    a->search = NULL;
    a->letter.deliver = records_query_deliver;
    mailbox_send(a->reply, &a->letter);
}

/* Runs one step. The message is then queued again, so that other work can run in between. */
static void records_on_query(struct letter *l)
{
    struct records_ask *a = CONTAINER_OF(l, struct records_ask, letter);
    struct records *r = a->records;

    if (a->to_archive && !r->closing) {
        r->cfg.archive->ask(r->cfg.archive, a);
        return;
    }
    if (a->search == NULL) {
        records_flush(r);
    }
    if (a->to_archive || r->store == NULL) {
        records_answered(a, Q_EIO);
        return;
    }
    if (a->search == NULL) {
        a->search = search_new(buf_slice(&a->query), &a->err);
        a->began_ms = loop_now_ms(r->loop);
        if (a->search == NULL) {
            records_answered(a, Q_EINVAL);
            return;
        }
        if (a->sums) {
            search_for_sums(a->search, r->gap_us);
        }
        search_rows(a->search, buf_slice(&r->gather.rows)); /* Without flushing them. */
    }
    if (search_step(a->search, r->store, clock_mono_us(clock_system()) + RECORDS_STEP_US) ||
        r->closing || loop_now_ms(r->loop) >= a->began_ms + search_patience_ms(a->search)) {
        records_answered(a, 0);
        return;
    }
    mailbox_send(r->mailbox, &a->letter);
}

void records_ask_init(struct records_ask *a, struct slice query, struct mailbox *reply,
                      void (*done)(struct records_ask *a))
{
    *a = (struct records_ask){.reply = reply, .done = done};
    buf_init(&a->query, query.n + 1);
    buf_add_slice(&a->query, query);
    buf_init(&a->answer, RECORDS_RESULT_BYTES);
}

void records_ask(struct records *r, struct records_ask *a)
{
    a->records = r;
    a->search = NULL;
    a->letter.deliver = records_on_query;
    mailbox_send(r->mailbox, &a->letter);
}

const char *records_archive_name(const struct records *r)
{
    return r->cfg.archive != NULL ? r->cfg.archive->name : NULL;
}

#include "node/telemetry/query/coordinator.h"

#include <stdatomic.h>

#include "base/capacity/memory_budget.h"
#include "base/capacity/working_copies.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/mem.h"
#include "base/threads/heartbeat.h"
#include "base/threads/thread.h"
#include "node/telemetry/query/run_i.h"
#include "node/telemetry/scan/scan.h"

#define COORDINATOR_RUNNING_MAX (1 + memory_scaled(7))
#define COORDINATOR_WAITING_MAX 1024
#define COORDINATOR_QUERY_MS    25000
#define COORDINATOR_RELEASE_MS  10000

/* --- the thread --- */

static void coordinator_thread(void *arg)
{
    struct query_engine *e = arg;

    loop_run(e->loop);
    loop_free(e->loop);
}

struct query_engine *coordinator_start(void)
{
    struct query_engine *e = mem_zalloc(sizeof *e);

    e->loop = loop_new(clock_system());
    e->mailbox = mailbox_new(e->loop);
    list_init(&e->waiting);
    e->heartbeat = heartbeat_new(HEARTBEAT_QUERY, clock_system());
    refresh_init(&e->refresh);
    ASSERT(thread_start(&e->thread, "query", coordinator_thread, e) == 0);
    return e;
}

struct loop *coordinator_loop(struct query_engine *e)
{
    return e->loop;
}

struct mailbox *coordinator_mailbox(struct query_engine *e)
{
    return e->mailbox;
}

static void coordinator_on_ping(struct letter *l)
{
    struct query_engine *e = CONTAINER_OF(l, struct query_engine, ping);
    static _Thread_local uint64_t release_at_ms;

    if (e->n_running == 0 && loop_now_ms(e->loop) >= release_at_ms) {
        release_at_ms = loop_now_ms(e->loop) + COORDINATOR_RELEASE_MS;
        thread_release_memory();
    }
    heartbeat_end(e->heartbeat);
    atomic_store(&e->is_pinged, false);
}

void coordinator_watch(struct query_engine *e)
{
    if (!atomic_exchange(&e->is_pinged, true)) {
        heartbeat_begin(e->heartbeat);
        e->ping.deliver = coordinator_on_ping;
        mailbox_send(e->mailbox, &e->ping);
    }
}

static void coordinator_on_stop(struct letter *l)
{
    mailbox_close(CONTAINER_OF(l, struct query_engine, stop)->mailbox);
}

void coordinator_free(struct query_engine *e)
{
    if (e != NULL) {
        e->stop.deliver = coordinator_on_stop;
        mailbox_send(e->mailbox, &e->stop);
        thread_join(e->thread);
        heartbeat_free(e->heartbeat);
        refresh_deinit(&e->refresh);
        mem_free(e);
    }
}

/* --- queries --- */

/* A new plan reads the other copies of a failed node's rows. Rows that `each` has had cannot be
 * taken back, and a repeat with less time than the first run could find less. */
static bool coordinator_repeats(const struct query_run *r)
{
    return r->has_failed_node && r->status == 0 && !r->has_repeated && r->query->each == NULL &&
           r->query != &r->engine->warmup.query && !atomic_load(&r->is_canceled) &&
           clock_mono_ms(clock_system()) + COORDINATOR_QUERY_MS / 2 < r->deadline_ms;
}

static void coordinator_on_finished(struct letter *l)
{
    struct query_run *r = CONTAINER_OF(l, struct query_run, letter);
    uint64_t announced_bytes = r->announced_bytes; /* done() may free the run. */

    if (r->loader.wants_traces) {
        rated_begin(r);
    } else if (coordinator_repeats(r)) {
        trace_query_repeat(r);
    } else {
        r->query->status = r->status;
        r->query->err = r->err;
        r->query->done(r->query);
    }
    /* Do not wait for the run to be freed, which a client that reads slowly can delay. */
    working_copies_announce(&announced_bytes, 0);
}

static void coordinator_reply(struct query_run *r)
{
    r->letter.deliver = coordinator_on_finished;
    mailbox_send(r->query->reply, &r->letter);
}

static void coordinator_on_turn(struct letter *l)
{
    struct query_run *r = CONTAINER_OF(l, struct query_run, letter);

    if (r->deadline_ms == 0) {
        r->deadline_ms = clock_mono_ms(clock_system()) + COORDINATOR_QUERY_MS;
    }
    r->until_ms = r->deadline_ms;
    run_begin(r);
}

void coordinator_finish(struct query_run *r)
{
    struct query_engine *e = r->engine;
    struct query_run *next;

    coordinator_reply(r);
    if (list_empty(&e->waiting)) {
        e->n_running--;
        return;
    }
    next = LIST_FIRST(&e->waiting, struct query_run, link);
    list_remove(&next->link);
    e->n_waiting--;
    next->letter.deliver = coordinator_on_turn;
    mailbox_send(e->mailbox, &next->letter);
}

static void coordinator_on_query(struct letter *l)
{
    struct query_run *r = CONTAINER_OF(l, struct query_run, letter);
    struct query_engine *e = r->engine;

    r->status = statement_read_as(&r->statement, r->json, r->now_us, r->reading, &r->err);
    if (r->status == 0 && r->by->records == NULL) {
        r->status = Q_ENOTFOUND;
        errmsg_set(&r->err, "Records are disabled on this node: records.size is 0.");
    } else if (r->status == 0 && e->n_waiting == COORDINATOR_WAITING_MAX) {
        r->status = Q_EBUSY;
        errmsg_set(&r->err, "Too many queries are waiting on this node. Retry later.");
    }
    if (r->status != 0) {
        coordinator_reply(r);
    } else if (e->n_running == COORDINATOR_RUNNING_MAX) {
        list_push_back(&e->waiting, &r->link);
        e->n_waiting++;
    } else {
        e->n_running++;
        coordinator_on_turn(l);
    }
}

void coordinator_submit(struct query_run *r)
{
    r->letter.deliver = coordinator_on_query;
    mailbox_send(r->engine->mailbox, &r->letter);
}

/* --- other nodes' queries --- */

struct coordinator_call {
    struct consensus *consensus;
    struct consensus_called from;
};

static void coordinator_on_scanned(void *arg, int status, struct slice response)
{
    struct coordinator_call *k = arg;

    consensus_answer(k->consensus, &k->from, status, response);
    mem_free(k);
}

bool coordinator_on_called(const struct cluster_query_env *by, const struct consensus_called *q)
{
    if (q->what != SCAN_CALL || by->consensus == NULL) {
        return false;
    }
    if (by->records == NULL || by->replication->closing) {
        consensus_answer(by->consensus, q, Q_EDRAINING, SLICE(""));
    } else {
        scan_serve(by->records, q->body, by->raft_mailbox, coordinator_on_scanned,
                   mem_dup(&(struct coordinator_call){by->consensus, *q},
                           sizeof(struct coordinator_call)));
    }
    return true;
}

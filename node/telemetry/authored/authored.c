/* The thread that owns the store, and the flow of changes and jobs to it. The queue of changes
 * is limited at its source: all nodes refuse new rows while it is long (authored_room()). */
#include "node/telemetry/authored/authored.h"

#include <stdatomic.h>

#include "base/crypto.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "base/threads/heartbeat.h"
#include "base/threads/thread.h"
#include "node/telemetry/authored/authored_i.h"
#include "node/telemetry/authored/erased.h"
#include "node/telemetry/store/erasures.h"
#include "raft/cluster/propose.h"
#include "storage/files.h"

#define AUTHORED_PAGE_BYTES (512u << 10)
#define AUTHORED_WAIT_MS    1000
#define AUTHORED_STOP_MS    2000
#define AUTHORED_POLL_MS    10

struct authored_message {
    struct letter letter;
    struct authored *a;
    enum { MESSAGE_CHANGE, MESSAGE_SKIP, MESSAGE_BIND } what;
    struct authored_change change;
    uint8_t uuid[16];
    char text[];
};

/* --- on the store's thread --- */

void authored_check(struct authored *a, int rv, const struct errmsg *err)
{
    if (rv != 0) {
        struct errmsg why = *err;
        errmsg_wrap(&why, "datasets and scores cannot be stored");
        a->cfg.on_fatal(why.text);
    }
}

static void authored_on_message(struct letter *l)
{
    struct authored_message *m = CONTAINER_OF(l, struct authored_message, letter);
    struct rowdb *db = m->a->db;
    struct errmsg err = {{0}};
    int rv = m->what == MESSAGE_CHANGE ? rowdb_apply(db, &m->change, &err)
             : m->what == MESSAGE_SKIP ? rowdb_skip_to(db, m->change.seq, &err)
                                       : rowdb_bind(db, m->uuid, &err);

    authored_check(m->a, rv, &err);
    atomic_fetch_sub(&m->a->queued_bytes, m->change.rows.n);
    mem_free(m);
}

static void authored_on_job_done(struct letter *l)
{
    struct authored_job *j = CONTAINER_OF(l, struct authored_job, letter);

    j->done(j);
}

static void authored_on_job(struct letter *l)
{
    struct authored_job *j = CONTAINER_OF(l, struct authored_job, letter);
    struct errmsg err = {{0}};

    do {
        j->status = j->run != NULL ? j->run(j, &err) : 0;
    } while (j->status == 1 && j->a->closed);
    if (j->status == 1) {
        mailbox_send(j->a->mailbox, l);
        return;
    }
    l->deliver = authored_on_job_done;
    mailbox_send(j->a->cfg.mailbox, l);
}

static void authored_on_store_tick(struct timer *t)
{
    struct authored *a = CONTAINER_OF(t, struct authored, store_tick);
    struct errmsg err = {{0}};

    authored_check(a, rowdb_tick(a->db, &err), &err);
    authored_upkeep(a);
    timer_start_on_beat(t, AUTHORED_TICK_MS);
}

static int authored_sync(struct authored_job *j, struct errmsg *err)
{
    authored_check(j->a, rowdb_sync(j->a->db, err), err);
    return 0;
}

static void authored_on_close(struct letter *l)
{
    struct authored *a = CONTAINER_OF(l, struct authored, close);

    a->closed = true;
    timer_stop(&a->store_tick);
    mailbox_close(a->mailbox);
}

static void authored_thread(void *arg)
{
    struct authored *a = arg;
    struct errmsg err = {{0}};

    files_watch(a->heartbeat);
    loop_run(a->loop);
    loop_free(a->loop);
    (void)rowdb_sync(a->db, &err); /* The log has whatever this loses. */
}

/* --- changes --- */

static struct authored_message *authored_message(struct authored *a, size_t text)
{
    struct authored_message *m = mem_alloc(sizeof *m + text);

    *m = (struct authored_message){.letter.deliver = authored_on_message, .a = a};
    return m;
}

static void authored_bind(struct authored *a, const struct fsm *f)
{
    uint8_t uuid[16], check[32];

    if (!a->bound && fsm_cluster(f, uuid, check)) {
        struct authored_message *m = authored_message(a, 0);
        m->what = MESSAGE_BIND;
        memcpy(m->uuid, uuid, sizeof uuid);
        mailbox_send(a->mailbox, &m->letter);
        a->bound = true;
        a->seq = 0; /* A store of another cluster loses its position. */
    }
}

/* A node that cannot read an erasure must not go on to serve what it names. */
static void authored_open_erasure(struct authored *a, struct authored_change *c, struct buf *things)
{
    if (!erased_open(a, c->rows, things)) {
        a->cfg.on_fatal("master_key_file lacks this cluster's master key, so this node cannot "
                        "decrypt an erasure. Use the same file as the other nodes");
    }
    c->rows = buf_slice(things);
}

static void authored_follow_erasures(struct authored *a, const struct fsm *f)
{
    struct authored_change c = {.seq = erasures_last(a->erasures)};
    struct buf things;

    buf_init(&things, FSM_ERASURE_BYTES_MAX);
    while (fsm_erasure_next(f, c.seq, &c)) {
        authored_open_erasure(a, &c, &things);
        erasures_add(a->erasures, &(struct erasure){c.seq, c.number, c.name, c.rows});
    }
    buf_deinit(&things);
}

struct erasures *authored_erasures(struct authored *a)
{
    return a->erasures;
}

void authored_on_change(struct authored *a, const struct authored_change *c)
{
    struct authored_message *m = authored_message(a, c->name.n + c->rows.n);
    struct authored_change change = *c;
    struct buf things;

    authored_bind(a, c->fsm);
    buf_init(&things, FSM_ERASURE_BYTES_MAX);
    if (c->what == AUTHORED_ERASE) {
        authored_follow_erasures(a, c->fsm);
        authored_open_erasure(a, &change, &things);
    }
    rowdb_change_copy(&change, &m->change, m->text);
    buf_deinit(&things);
    m->what = a->is_given_up ? MESSAGE_SKIP : MESSAGE_CHANGE;
    a->seq = c->seq;
    atomic_fetch_add(&a->queued_bytes, m->change.rows.n);
    mailbox_send(a->mailbox, &m->letter);
}

/* A snapshot moves the state machine forward without any changes. */
static void authored_follow(struct authored *a)
{
    const struct fsm *f = consensus_fsm(a->consensus);

    authored_bind(a, f);
    authored_follow_erasures(a, f);
    if (fsm_authored_seq(f) > a->seq) {
        struct authored_message *m = authored_message(a, 0);
        m->what = MESSAGE_SKIP;
        m->change.seq = a->seq = fsm_authored_seq(f);
        mailbox_send(a->mailbox, &m->letter);
    }
}

static void authored_on_synced(struct authored_job *j)
{
    j->a->syncing = false;
}

bool authored_is_durable(struct authored *a, uint64_t seq)
{
    if (rowdb_status(a->db).synced_seq >= seq) {
        return true;
    }
    if (!a->syncing) {
        a->syncing = true;
        a->sync = (struct authored_job){.run = authored_sync, .done = authored_on_synced};
        authored_run(a, &a->sync);
    }
    return false;
}

/* --- jobs and commands --- */

void authored_run(struct authored *a, struct authored_job *j)
{
    authored_follow(a);
    j->a = a;
    j->letter.deliver = authored_on_job;
    mailbox_send(a->mailbox, &j->letter);
}

void authored_run_at(struct authored *a, struct authored_job *j, uint64_t min_seq)
{
    j->a = a;
    if (authored_is_stalled(a)) {
        j->status = Q_EAGAIN;
        j->done(j);
        return;
    }
    if (a->seq >= min_seq) {
        authored_run(a, j);
        return;
    }
    j->min_seq = min_seq;
    j->until_ms = loop_now_ms(a->cfg.loop) + AUTHORED_WAIT_MS;
    list_push_back(&a->waiting, &j->link);
}

static void authored_release_jobs(struct authored *a)
{
    LIST_EACH_SAFE (it, &a->waiting) {
        struct authored_job *j = LIST_ENTRY(it, struct authored_job, link);
        if (a->seq >= j->min_seq) {
            list_remove(it);
            authored_run(a, j);
        } else if (loop_now_ms(a->cfg.loop) >= j->until_ms) {
            list_remove(it);
            j->status = Q_EAGAIN;
            j->done(j);
        }
    }
}

void authored_submit(struct authored *a, struct submit *s, const struct authored_change *c)
{
    struct cmd cmd = {.type = CMD_AUTHORED, .authored = {c->what, c->name, c->rows, c->number}};

    s->deadline_ms = 0;
    propose(a->consensus, s, &cmd, PROPOSE_NUMBERED);
}

/* --- events --- */

uint64_t authored_own_id(struct authored *a)
{
    struct consensus_status s;

    consensus_status(a->consensus, &s);
    return s.raft_id;
}

struct authored_usage authored_team_usage(struct authored *a, struct slice team)
{
    const struct rowdb_usage u = rowdb_usage(a->db, team);

    return (struct authored_usage){u.rows[1], u.bytes[1], u.rows[0], u.bytes[0]};
}

void authored_on_applied(struct authored *a)
{
    authored_follow(a);
    authored_release_jobs(a);
    if (a->migration == NULL) {
        authored_migrate(a);
    }
}

bool authored_on_called(struct authored *a, const struct consensus_called *q)
{
    if (q->what == AUTHORED_CALL_STATUS) {
        authored_members_answer(a, q);
    } else if (q->what == AUTHORED_CALL_PAGE) {
        authored_catch_up_answer(a, q);
    } else if (q->what == AUTHORED_CALL_QUERY) {
        authored_read_answer(a, q);
    } else {
        return false;
    }
    return true;
}

static void authored_on_tick(struct timer *t)
{
    struct authored *a = CONTAINER_OF(t, struct authored, tick);
    const struct rowdb_status now = rowdb_status(a->db);

    timer_start_on_beat(t, AUTHORED_TICK_MS);
    metric_add(METRIC_authored_bytes, (int64_t)now.bytes - (int64_t)a->reported.bytes);
    metric_add(METRIC_authored_incomplete, now.incomplete - a->reported.incomplete);
    a->reported = now;
    authored_follow(a);
    authored_release_jobs(a);
    authored_members_poll(a);
    authored_writes_tick(a);
    authored_fit_gateway(a);
    authored_catch_up(a);
    authored_migrate(a);
    authored_expire(a);
    a->seq_before = a->seq;
}

/* --- lifecycle --- */

void authored_db_cfg(const char *data_dir, const uint8_t master_key[32], struct arena *arena,
                     struct rowdb_cfg *ret)
{
    *ret = (struct rowdb_cfg){.dir = arena_printf(arena, "%s/authored", data_dir),
                              .page_bytes = AUTHORED_PAGE_BYTES,
                              .salvage = rowdb_salvage};
    crypto_derive(master_key, "quorate authored seal v1", ret->key);
}

int authored_new(const struct authored_cfg *cfg, struct authored **ret, struct errmsg *err)
{
    struct rowdb_cfg db_cfg;
    struct authored *a;
    struct arena arena;
    struct rowdb *db;
    int rv;

    arena_init(&arena, NULL);
    authored_db_cfg(cfg->data_dir, cfg->master_key, &arena, &db_cfg);
    db_cfg.erasures = erasures_new(FSM_ERASURES_BYTES_MAX);
    rv = rowdb_open(&db_cfg, &db, err);
    mem_wipe(db_cfg.key, sizeof db_cfg.key);
    arena_deinit(&arena);
    if (rv != 0) {
        erasures_free(db_cfg.erasures);
        return rv;
    }
    a = *ret = mem_zalloc(sizeof *a);
    a->cfg = *cfg;
    a->cfg.master_key = NULL;
    a->db = db;
    a->heartbeat = heartbeat_new(HEARTBEAT_AUTHORED, clock_system());
    crypto_derive(cfg->master_key, "quorate erasures v1", a->erased_key);
    crypto_derive(cfg->master_key, "quorate pseudonyms v1", a->pseudonym_key);
    a->erasures = db_cfg.erasures;
    list_init(&a->waiting);
    authored_writes_init(a);
    timer_init(&a->tick, cfg->loop, authored_on_tick);
    a->loop = loop_new(clock_system());
    a->mailbox = mailbox_new(a->loop);
    timer_init(&a->store_tick, a->loop, authored_on_store_tick);
    timer_start(&a->store_tick, AUTHORED_TICK_MS);
    ASSERT(thread_start(&a->thread, "authored", authored_thread, a) == 0);
    return 0;
}

void authored_start(struct authored *a, struct consensus *c, struct records *records)
{
    a->consensus = c;
    a->records = records;
    authored_follow_erasures(a, consensus_fsm(c));
    timer_start(&a->tick, AUTHORED_TICK_MS);
}

static void authored_on_stop_timer(struct timer *t)
{
    struct authored *a = CONTAINER_OF(t, struct authored, stop_timer);

    if (authored_migrate_is_reading(a) ||
        (atomic_load(&a->background_bytes) > 0 && loop_now_ms(a->cfg.loop) < a->stop_by_ms)) {
        timer_start(t, AUTHORED_POLL_MS);
    } else {
        a->stopped(a->stopped_arg);
    }
}

void authored_stop(struct authored *a, void (*done)(void *arg), void *arg)
{
    a->stopping = true;
    a->stopped = done;
    a->stopped_arg = arg;
    a->stop_by_ms = loop_now_ms(a->cfg.loop) + AUTHORED_STOP_MS;
    timer_init(&a->stop_timer, a->cfg.loop, authored_on_stop_timer);
    authored_on_stop_timer(&a->stop_timer);
}

/* The struct is not freed, because the raft loop may still list its timers and letters. */
void authored_close(struct authored *a)
{
    a->close.deliver = authored_on_close;
    mailbox_send(a->mailbox, &a->close);
    thread_join(a->thread);
    rowdb_close(a->db);
    heartbeat_free(a->heartbeat);
    a->heartbeat = NULL;
    erasures_free(a->erasures);
    a->erasures = NULL;
    mem_wipe(a->erased_key, sizeof a->erased_key);
    mem_wipe(a->pseudonym_key, sizeof a->pseudonym_key);
}

#include "node/backup/schedule.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "base/threads/thread.h"
#include "node/backup/job.h"
#include "raft/cluster/propose.h"

#define SCHEDULE_TICK_MS   1000
#define SCHEDULE_RETRY_MS  (5 * 60 * 1000)
#define SCHEDULE_REPORT_MS 3000

static_assert(ERRMSG_BYTES_MAX <= CMD_BACKUP_TEXT_BYTES_MAX, "an error fits in the command");

struct schedule_entry {
    struct resource resource;
    struct spec_backup spec;
    struct backup_outcome last;
    int64_t due_ms;
    bool is_overdue;
};

struct schedule_run { /* It passes through a barrier, the job and the report. */
    struct schedule *owner;
    struct arena arena;
    struct slice name;
    uint64_t revision;
    int64_t started_ms;
    struct buf secret;
    struct barrier barrier;
    struct backup_job job;
    struct submit submit;
};

struct schedule {
    struct loop *loop;
    struct backup_sources from;
    const uint8_t *seal_key;
    struct timer tick;
    struct schedule_run *run;
    void (*stopped)(void *arg); /* Set once the node is stopping. */
    void *stopped_arg;
};

/* --- when backups are due --- */

/* Advances @e, which starts as zeros, to the next schedule. */
static bool schedule_next(struct consensus *c, struct arena *a, struct schedule_entry *e)
{
    const struct fsm *f = consensus_fsm(c);
    int64_t every_ms, since_ms;
    struct spec s;
    int rv;

    if (!fsm_next(f, KIND_BACKUP, &e->resource)) {
        return false;
    }
    rv = spec_parse(KIND_BACKUP, e->resource.name, e->resource.spec, a, &s, NULL);
    ASSERT(rv == 0); /* The state machine has parsed it. */
    e->spec = s.backup;
    e->last = fsm_backup_outcome(f, e->resource.name);
    every_ms = (int64_t)e->spec.every_ms;
    if (e->last.revision != e->resource.revision) {
        e->due_ms = e->resource.changed_ms; /* A new or changed schedule is tried at once. */
    } else if (e->last.success_ms == e->last.started_ms) {
        e->due_ms = e->last.started_ms + every_ms;
    } else {
        e->due_ms =
            e->last.ended_ms + (every_ms < SCHEDULE_RETRY_MS ? every_ms : SCHEDULE_RETRY_MS);
    }
    since_ms = e->last.success_ms > 0 ? e->last.success_ms : e->resource.changed_ms;
    e->is_overdue = (int64_t)consensus_now_ledger_ms(c) > since_ms + 2 * every_ms;
    return true;
}

/* --- one run --- */

static void schedule_finish_stop(struct schedule *s)
{
    void (*stopped)(void *arg) = s->stopped;
    void *arg = s->stopped_arg;

    mem_free(s);
    stopped(arg);
}

static void schedule_end_run(struct schedule_run *r)
{
    struct schedule *s = r->owner;

    mem_wipe(r->secret.p, r->secret.n);
    buf_deinit(&r->secret);
    arena_deinit(&r->arena);
    mem_free(r);
    s->run = NULL;
    if (s->stopped != NULL) {
        schedule_finish_stop(s);
    }
}

/* If the report is lost, the backup is still due and is taken again. */
static void schedule_on_reported(struct submit *submit)
{
    schedule_end_run(CONTAINER_OF(submit, struct schedule_run, submit));
}

static void schedule_report(struct schedule_run *r)
{
    struct consensus *c = r->owner->from.consensus;
    const struct backup_job *j = &r->job;
    struct cmd cmd = {.type = CMD_BACKUP,
                      .backup = {r->name, r->revision, r->started_ms,
                                 slice_str(j->is_stored ? j->name.file : ""), j->bytes,
                                 slice_str(j->err.text)}};

    if (j->err.text[0] != 0) {
        LOG_ERROR("a scheduled backup has failed", LOG_STR("file", j->name.file),
                  LOG_STR("why", j->err.text));
    } else {
        LOG_INFO("a scheduled backup is stored", LOG_STR("file", j->name.file),
                 LOG_U64("bytes", j->bytes));
    }
    r->submit = (struct submit){.deadline_ms = loop_now_ms(r->owner->loop) + SCHEDULE_REPORT_MS,
                                .cb = schedule_on_reported};
    propose(c, &r->submit, &cmd, PROPOSE_NAMED);
}

static void schedule_on_job_done(struct letter *l)
{
    struct schedule_run *r = CONTAINER_OF(l, struct schedule_run, job.done);

    thread_join(r->job.thread);
    if (atomic_load(&r->job.cancel) && !r->job.is_stored) {
        schedule_end_run(r);
    } else {
        schedule_report(r);
    }
}

/* Finds the schedule that has been due the longest. */
static bool schedule_find_due(struct consensus *c, struct arena *a, struct schedule_entry *ret)
{
    int64_t before_ms = (int64_t)consensus_now_ledger_ms(c) + 1;
    bool found = false;

    for (struct schedule_entry e = {0}; schedule_next(c, a, &e);) {
        if (e.due_ms < before_ms) {
            before_ms = e.due_ms;
            *ret = e;
            found = true;
        }
    }
    return found;
}

/* The choice is made after the barrier, when a new leader knows its predecessor's last report. */
static void schedule_on_barrier(struct barrier *b, int status)
{
    struct schedule_run *r = CONTAINER_OF(b, struct schedule_run, barrier);
    const struct schedule *s = r->owner;
    struct consensus *c = s->from.consensus;
    struct backup_job *j = &r->job;
    uint8_t cluster[16], check[32];
    struct schedule_entry e;

    if (status != 0 || s->stopped != NULL || !fsm_cluster(consensus_fsm(c), cluster, check) ||
        !schedule_find_due(c, &r->arena, &e)) {
        schedule_end_run(r);
        return;
    }
    r->name = arena_slice(&r->arena, e.resource.name);
    r->revision = e.resource.revision;
    r->started_ms = (int64_t)consensus_now_ledger_ms(c);
    retention_name(r->name, cluster, r->started_ms, &j->name);
    if (e.spec.url.n > 0 && spec_unseal_of(KIND_BACKUP, r->name, &e.spec.secret_access_key,
                                           s->seal_key, &r->secret) != 0) {
        errmsg_set(&j->err, "secret_access_key cannot be decrypted with this node's master key");
        schedule_report(r);
        return;
    }
    j->spec = e.spec;
    j->secret = buf_slice(&r->secret);
    j->stream = backup_stream_new(&s->from, e.spec.telemetry);
    j->reply = s->from.raft;
    j->done.deliver = schedule_on_job_done;
    backup_job_start(j);
}

static void schedule_begin_run(struct schedule *s)
{
    struct schedule_run *r = s->run = mem_zalloc(sizeof *r);

    r->owner = s;
    arena_init(&r->arena, NULL);
    buf_init(&r->secret, SPEC_BYTES_MAX);
    r->barrier.cb = schedule_on_barrier;
    consensus_barrier(s->from.consensus, &r->barrier);
}

/* --- every second --- */

static void schedule_update_metrics(struct consensus *c, struct arena *a)
{
    int64_t failing = 0, overdue = 0, oldest_ms = -1;

    for (struct schedule_entry e = {0}; schedule_next(c, a, &e);) {
        failing += e.last.error.n > 0;
        overdue += e.is_overdue;
        oldest_ms = oldest_ms < 0 || e.last.success_ms < oldest_ms ? e.last.success_ms : oldest_ms;
    }
    metric_set(METRIC_backup_failing, failing);
    metric_set(METRIC_backup_overdue, overdue);
    metric_set(METRIC_backup_last_success_seconds, oldest_ms / 1000);
}

/* A backup for a schedule that has been changed or deleted must not apply the old retention. */
static void schedule_cancel_outdated(struct schedule_run *run, const struct fsm *f)
{
    struct resource r;

    if (run->name.n > 0 &&
        (!fsm_get(f, KIND_BACKUP, run->name, &r) || r.revision != run->revision)) {
        atomic_store(&run->job.cancel, true);
    }
}

static void schedule_on_tick(struct timer *t)
{
    struct schedule *s = CONTAINER_OF(t, struct schedule, tick);
    struct consensus *c = s->from.consensus;
    struct consensus_status status;
    struct schedule_entry due;
    struct arena arena;

    timer_start_on_beat(t, SCHEDULE_TICK_MS);
    arena_init(&arena, NULL);
    schedule_update_metrics(c, &arena);
    if (s->run != NULL) {
        schedule_cancel_outdated(s->run, consensus_fsm(c));
    } else if (schedule_find_due(c, &arena, &due)) {
        consensus_status(c, &status);
        if (status.is_leader) {
            schedule_begin_run(s);
        }
    }
    arena_deinit(&arena);
}

struct schedule *schedule_new(struct loop *loop, const struct backup_sources *from,
                              const uint8_t *seal_key)
{
    struct schedule *s = mem_alloc(sizeof *s);

    *s = (struct schedule){.loop = loop, .from = *from, .seal_key = seal_key};
    timer_init(&s->tick, loop, schedule_on_tick);
    timer_start(&s->tick, SCHEDULE_TICK_MS);
    return s;
}

void schedule_stop(struct schedule *s, void (*done)(void *arg), void *arg)
{
    timer_stop(&s->tick);
    s->stopped = done;
    s->stopped_arg = arg;
    if (s->run != NULL) {
        atomic_store(&s->run->job.cancel, true);
    } else {
        schedule_finish_stop(s);
    }
}

/* --- the status --- */

static void schedule_write_time(struct jsonw *w, const char *key, int64_t ms)
{
    char text[CIVIL_TEXT_BYTES];

    civil_text(ms, text);
    jsonw_kstr(w, key, text);
}

static void schedule_write_entry(const struct schedule_entry *e, struct jsonw *w)
{
    jsonw_obj(w);
    jsonw_kslice(w, "name", e->resource.name);
    jsonw_kbool(w, "overdue", e->is_overdue);
    schedule_write_time(w, "next_at", e->due_ms);
    if (e->last.success_ms > 0) {
        jsonw_key(w, "last_success");
        jsonw_obj(w);
        schedule_write_time(w, "at", e->last.success_ms);
        jsonw_kslice(w, "file", e->last.file);
        jsonw_ku64(w, "bytes", e->last.bytes);
        jsonw_obj_end(w);
    }
    if (e->last.started_ms > 0) {
        jsonw_key(w, "last_attempt");
        jsonw_obj(w);
        schedule_write_time(w, "at", e->last.started_ms);
        jsonw_kslice(w, "node", e->last.node);
        if (e->last.error.n > 0) {
            jsonw_kslice(w, "error", e->last.error);
        }
        jsonw_obj_end(w);
    }
    jsonw_obj_end(w);
}

void schedule_write_status(struct consensus *c, struct jsonw *w)
{
    struct arena arena;

    arena_init(&arena, NULL);
    jsonw_arr(w);
    for (struct schedule_entry e = {0}; schedule_next(c, &arena, &e);) {
        schedule_write_entry(&e, w);
    }
    jsonw_arr_end(w);
    arena_deinit(&arena);
}

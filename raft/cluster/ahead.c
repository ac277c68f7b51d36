#include "raft/cluster/ahead.h"

#include "base/mem.h"
#include "base/threads/thread.h"
#include "raft/cluster/consensus_i.h"
#include "raft/state/fsm_ahead.h"

struct ahead {
    struct consensus *consensus;
    struct fsm_ahead *job; /* NULL if there is none. */
    uint64_t index;
    bool is_running, has_thread;
    pthread_t thread;
    struct letter done;
    struct db_run run;
};

static void ahead_work(void *arg)
{
    struct ahead *a = arg;

    fsm_ahead_run(a->job);
    mailbox_send(a->consensus->mailbox, &a->done);
}

static void ahead_drop(struct ahead *a)
{
    fsm_ahead_free(a->job);
    a->job = NULL;
}

static void ahead_end(struct ahead *a)
{
    struct consensus *c = a->consensus;

    a->is_running = false;
    if (!c->stopping && c->engine != NULL) {
        engine_apply(c->engine);
        consensus_rearm(c);
    }
    if (!a->is_running) { /* A snapshot may have replaced the entry. */
        ahead_drop(a);
    }
}

static void ahead_on_done(struct letter *l)
{
    ahead_end(CONTAINER_OF(l, struct ahead, done));
}

static void ahead_run(struct db_run *r, struct db *db)
{
    (void)db;
    fsm_ahead_run(CONTAINER_OF(r, struct ahead, run)->job);
}

static void ahead_ran(struct db_run *r)
{
    ahead_end(CONTAINER_OF(r, struct ahead, run));
}

void ahead_start(struct consensus *c)
{
    c->ahead = mem_alloc(sizeof *c->ahead);
    *c->ahead = (struct ahead){.consensus = c, .done.deliver = ahead_on_done};
}

void ahead_stop(struct consensus *c)
{
    if (c->ahead != NULL && c->ahead->has_thread) {
        thread_join(c->ahead->thread);
        c->ahead->has_thread = false;
    }
}

bool ahead_is_ready(struct consensus *c, uint64_t index, struct slice entry)
{
    struct ahead *a = c->ahead;

    if (a == NULL || (a->job != NULL && (a->is_running || a->index == index))) {
        return a == NULL || !a->is_running;
    }
    ahead_drop(a);
    a->job = fsm_ahead_new(c->fsm, index, entry);
    if (a->job == NULL) {
        return true;
    }
    a->index = index;
    if (fsm_ahead_uses_disk(c->fsm, entry)) { /* On the storage thread, a stall is noticed. */
        a->is_running = true;
        a->run = (struct db_run){.run = ahead_run, .done = ahead_ran, .reply = c->mailbox};
        db_run(c->db, &a->run);
        return false;
    }
    if (a->has_thread) { /* Its job is done, but it may still be returning its free memory. */
        (void)pthread_detach(a->thread);
    }
    a->is_running = a->has_thread = thread_start(&a->thread, "apply", ahead_work, a) == 0;
    if (!a->is_running) {
        ahead_drop(a);
    }
    return !a->is_running;
}

void ahead_apply(struct consensus *c, uint64_t index, struct slice entry, struct fsm_result *ret)
{
    struct ahead *a = c->ahead;

    if (a == NULL || a->job == NULL) {
        fsm_apply(c->fsm, index, entry, ret);
        return;
    }
    ASSERT(!a->is_running && a->index == index);
    fsm_ahead_finish(a->job, c->fsm, ret);
    ahead_drop(a);
}

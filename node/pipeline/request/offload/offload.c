#include "node/pipeline/request/offload/offload.h"

#include <pthread.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/check.h"
#include "base/chunkq.h"
#include "base/mem.h"
#include "base/net/loop_thread.h"
#include "base/threads/thread.h"

#define OFFLOAD_IDLE_MS       5000 /* Then a thread releases the memory that its jobs have freed. */
#define OFFLOAD_TEAMS_AT_ONCE 4
#define OFFLOAD_NICE          10

struct offload_team { /* It exists while the team has jobs. */
    struct list link;
    struct list waiting;
    size_t n_waiting, n_running;
    size_t name_n;
    char name[];
};

struct offload {
    pthread_mutex_t lock;
    pthread_cond_t wake;
    struct list teams; /* The one whose turn is next comes first. */
    size_t per_team, n_threads;
    bool closing;
    pthread_t threads[];
};

bool offload_is_this_thread(void)
{
    return loop_thread_is_foreign;
}

struct offload *offload_new(unsigned threads_per_team)
{
    size_t n = (size_t)threads_per_team * OFFLOAD_TEAMS_AT_ONCE;
    struct offload *o = mem_zalloc(sizeof *o + n * sizeof(pthread_t));

    (void)pthread_mutex_init(&o->lock, NULL);
    (void)pthread_cond_init(&o->wake, NULL);
    list_init(&o->teams);
    o->per_team = threads_per_team;
    return o;
}

void offload_free(struct offload *o)
{
    if (o == NULL) {
        return;
    }
    (void)pthread_mutex_lock(&o->lock);
    o->closing = true;
    (void)pthread_cond_broadcast(&o->wake);
    (void)pthread_mutex_unlock(&o->lock);
    for (size_t i = 0; i < o->n_threads; i++) {
        thread_join(o->threads[i]);
    }
    ASSERT(list_empty(&o->teams));
    (void)pthread_cond_destroy(&o->wake);
    (void)pthread_mutex_destroy(&o->lock);
    mem_free(o);
}

static struct offload_team *offload_next_team(struct offload *o)
{
    LIST_EACH (it, &o->teams) {
        struct offload_team *t = LIST_ENTRY(it, struct offload_team, link);
        if (t->n_waiting > 0 && t->n_running < o->per_team) {
            return t;
        }
    }
    return NULL;
}

/* The lock is held before and after, but not while the job runs. */
static void offload_run_one(struct offload *o, struct offload_team *t)
{
    struct offload_job *j = LIST_FIRST(&t->waiting, struct offload_job, link);

    list_remove(&j->link);
    j->team = NULL;
    t->n_waiting--;
    t->n_running++;
    (void)pthread_mutex_unlock(&o->lock);
    j->run(j);
    mailbox_send(j->reply, &j->done);
    (void)pthread_mutex_lock(&o->lock);
    list_remove(&t->link);
    if (--t->n_running + t->n_waiting > 0) {
        list_push_back(&o->teams, &t->link);
    } else {
        mem_free(t);
    }
}

static void offload_thread(void *arg)
{
    struct offload *o = arg;
    const id_t self = (id_t)gettid();

    loop_thread_is_foreign = true;
    (void)setpriority(PRIO_PROCESS, self, getpriority(PRIO_PROCESS, self) + OFFLOAD_NICE);
    (void)pthread_mutex_lock(&o->lock);
    for (bool has_worked = false; !o->closing;) {
        struct offload_team *t = offload_next_team(o);
        if (t != NULL) {
            offload_run_one(o, t);
            has_worked = true;
        } else if (!has_worked) {
            (void)pthread_cond_wait(&o->wake, &o->lock);
        } else if (!thread_cond_wait_ms(&o->wake, &o->lock, OFFLOAD_IDLE_MS)) {
            (void)pthread_mutex_unlock(&o->lock);
            thread_release_memory();
            (void)pthread_mutex_lock(&o->lock);
            has_worked = false;
        }
    }
    (void)pthread_mutex_unlock(&o->lock);
}

static struct offload_team *offload_team_of(struct offload *o, struct slice name)
{
    struct offload_team *t;

    LIST_EACH (it, &o->teams) {
        t = LIST_ENTRY(it, struct offload_team, link);
        if (slice_eq(slice_of(t->name, t->name_n), name)) {
            return t;
        }
    }
    t = mem_zalloc(sizeof *t + name.n);
    list_init(&t->waiting);
    t->name_n = name.n;
    memcpy(t->name, name.p, name.n);
    list_push_back(&o->teams, &t->link);
    return t;
}

/* Starts a thread if more jobs could run than there are threads. */
static void offload_grow(struct offload *o)
{
    size_t runnable = 0;

    LIST_EACH (it, &o->teams) {
        const struct offload_team *t = LIST_ENTRY(it, struct offload_team, link);
        size_t n = t->n_waiting + t->n_running;
        runnable += n < o->per_team ? n : o->per_team;
    }
    if (runnable <= o->n_threads || o->n_threads == o->per_team * OFFLOAD_TEAMS_AT_ONCE) {
        return;
    }
    o->n_threads += thread_start(&o->threads[o->n_threads], "parser", offload_thread, o) == 0;
    ASSERT(o->n_threads > 0);
}

bool offload_submit(struct offload *o, struct slice team, struct offload_job *j)
{
    struct offload_team *t;
    bool has_room;

    (void)pthread_mutex_lock(&o->lock);
    t = offload_team_of(o, team);
    has_room = t->n_waiting < OFFLOAD_QUEUE_MAX;
    if (has_room) {
        list_push_back(&t->waiting, &j->link);
        j->team = t;
        t->n_waiting++;
        offload_grow(o);
        (void)pthread_cond_signal(&o->wake);
    }
    (void)pthread_mutex_unlock(&o->lock);
    return has_room;
}

bool offload_withdraw(struct offload *o, struct offload_job *j)
{
    struct offload_team *t;
    bool waits;

    (void)pthread_mutex_lock(&o->lock);
    t = j->team;
    waits = t != NULL;
    if (waits) {
        list_remove(&j->link);
        j->team = NULL;
        if (--t->n_waiting + t->n_running == 0) {
            list_remove(&t->link);
            mem_free(t);
        }
    }
    (void)pthread_mutex_unlock(&o->lock);
    return waits;
}

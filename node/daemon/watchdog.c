#include "node/daemon/watchdog.h"

#include "base/check.h"
#include "base/heartbeat.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "base/thread.h"
#include "node/daemon/node.h"
#include "node/pipeline/request/readiness.h"
#include "raft/cluster/standing.h"

#define WATCHDOG_MS      500
#define WATCHDOG_VIEW_MS 30000 /* The view of a very large change takes seconds. */

struct watchdog {
    struct node *node;
    void (*on_superseded)(struct node *n);
    struct heartbeat *raft; /* Runs while the letter is on its way. */
    struct letter letter;
    _Atomic bool is_asking;
    _Atomic int stale; /* enum readiness, as the raft loop last found it. */
    _Atomic bool is_only_server;
    /* Worker 0. */
    struct timer timer;
    unsigned unanswered; /* Ticks, so that a pause of the whole process is no stall. */
    enum readiness logged;
};

static struct {
    pthread_mutex_t mutex;
    pthread_cond_t has_ended;
    const char *data_dir; /* NULL after the startup. */
} startup = {.mutex = PTHREAD_MUTEX_INITIALIZER, .has_ended = PTHREAD_COND_INITIALIZER};

static void watchdog_watch_startup(void *arg)
{
    unsigned ticks = 0;

    (void)arg;
    (void)pthread_mutex_lock(&startup.mutex);
    while (startup.data_dir != NULL) {
        if (ticks++ == HEARTBEAT_STALL_MS / WATCHDOG_MS) {
            LOG_WARN("this node has not started yet: if that lasts, check that its disk responds",
                     LOG_STR("data_dir", startup.data_dir));
        }
        heartbeat_watch();
        (void)thread_cond_wait_ms(&startup.has_ended, &startup.mutex, WATCHDOG_MS);
    }
    (void)pthread_mutex_unlock(&startup.mutex);
}

void watchdog_begin_startup(const char *data_dir)
{
    startup.data_dir = data_dir;
    ASSERT(thread_run_detached("startup", watchdog_watch_startup, NULL) == 0);
}

void watchdog_end_startup(void)
{
    (void)pthread_mutex_lock(&startup.mutex);
    startup.data_dir = NULL;
    (void)pthread_cond_signal(&startup.has_ended);
    (void)pthread_mutex_unlock(&startup.mutex);
}

/* Thread: raft. */
static void watchdog_on_letter(struct letter *l)
{
    static const enum readiness by_standing[] = {[STANDING_GOOD] = READINESS_READY,
                                                 [STANDING_BEHIND] = READINESS_BEHIND,
                                                 [STANDING_REMOVED] = READINESS_REMOVED,
                                                 [STANDING_REFUSED] = READINESS_REFUSED,
                                                 [STANDING_SUPERSEDED] = READINESS_SUPERSEDED,
                                                 [STANDING_OUTDATED] = READINESS_OUTDATED};
    struct watchdog *d = CONTAINER_OF(l, struct watchdog, letter);
    struct node *n = d->node;
    enum readiness stale = by_standing[standing_of(n->consensus)];

    if (stale == READINESS_READY && gov_view_lag_ms(n->gov) >= WATCHDOG_VIEW_MS) {
        stale = READINESS_BEHIND;
    }
    if (stale == READINESS_BEHIND && gov_newest(n->gov) == NULL) {
        stale = READINESS_READY; /* It is still joining, and has served nothing. */
    }
    atomic_store(&d->stale, (int)stale);
    atomic_store(&d->is_only_server, !consensus_is_gateway(n->consensus) &&
                                         consensus_census(n->consensus).servers == 1);
    heartbeat_end(d->raft);
    atomic_store(&d->is_asking, false);
    if (stale == READINESS_SUPERSEDED) {
        d->on_superseded(n);
    }
}

static enum readiness watchdog_ask(struct watchdog *d)
{
    d->unanswered++;
    if (!atomic_exchange(&d->is_asking, true)) {
        d->unanswered = 0;
        heartbeat_begin(d->raft);
        mailbox_send(d->node->mailbox, &d->letter);
    }
    /* Nothing can be revoked behind the back of a cluster's only server. */
    if (d->unanswered >= HEARTBEAT_STALL_MS / WATCHDOG_MS && !atomic_load(&d->is_only_server)) {
        return READINESS_STALLED;
    }
    return (enum readiness)atomic_load(&d->stale);
}

static void watchdog_report(struct watchdog *d, enum readiness now)
{
    if (now == d->logged) {
        return;
    }
    metric_add(METRIC_ready, (now == READINESS_READY) - (d->logged == READINESS_READY));
    d->logged = now;
    if (now == READINESS_READY) {
        LOG_INFO("this node is ready");
    } else if (now != READINESS_DRAINING) {
        LOG_WARN("this node is not ready", LOG_STR("status", readiness_status(now)),
                 LOG_STR("why", readiness_reason(now)));
    }
}

static void watchdog_on_timer(struct timer *t)
{
    struct watchdog *d = CONTAINER_OF(t, struct watchdog, timer);
    struct node *n = d->node;
    enum readiness stale;

    heartbeat_watch();
    stale = watchdog_ask(d);
    atomic_store(&n->stale, (int)stale);
    watchdog_report(d, readiness_of(&n->workers[0].req, false));
    timer_start_on_beat(t, WATCHDOG_MS);
}

struct watchdog *watchdog_new(struct node *n, void (*on_superseded)(struct node *n))
{
    struct watchdog *d = mem_zalloc(sizeof *d);

    d->node = n;
    d->on_superseded = on_superseded;
    d->raft = heartbeat_new(HEARTBEAT_RAFT, clock_system());
    d->letter.deliver = watchdog_on_letter;
    d->logged = READINESS_JOINING;
    return d;
}

void watchdog_start(struct watchdog *d)
{
    timer_init(&d->timer, d->node->workers[0].loop, watchdog_on_timer);
    timer_start_on_beat(&d->timer, WATCHDOG_MS);
}

void watchdog_stop(struct watchdog *d)
{
    timer_stop(&d->timer);
}

void watchdog_free(struct watchdog *d)
{
    heartbeat_free(d->raft);
    mem_free(d);
}

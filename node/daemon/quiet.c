#include "node/daemon/quiet.h"

#include "node/daemon/node.h"
#include "node/http/server/trim.h"

#define QUIET_LOOK_MS       5000
#define QUIET_ENTRIES_MAX   500   /* Between two looks. Leases alone stay below this. */
#define QUIET_BURST_ENTRIES 10000 /* Fewer leave too little behind to be worth a snapshot. */
/* A steady load takes up to an hour to fill the write buffers, with data that nothing reads. */
#define QUIET_FLUSH_MS 300000

/* Each step needs the one before it to be over. By the first, ended child keys have gone. */
enum { QUIET_COMPACT = 3, QUIET_FLUSH, QUIET_SHRINK, QUIET_TRIM };

static void quiet_flush(struct db_run *r, struct db *db)
{
    (void)r;
    db_flush(db);
}

static void quiet_shrink(struct db_run *r, struct db *db)
{
    (void)r;
    db_shrink(db);
    trim_own_heap(); /* The write buffers were in it. */
}

static void quiet_on_flushed(struct db_run *r)
{
    CONTAINER_OF(r, struct quiet, flush)->is_flushing = false;
}

static void quiet_run(struct node *n, void (*run)(struct db_run *r, struct db *db))
{
    struct quiet *q = &n->quiet;

    if (!q->is_flushing) {
        q->is_flushing = true;
        q->flushed_ms = loop_now_ms(n->loop);
        q->flush.run = run;
        db_run(n->db, &q->flush);
    }
}

static void quiet_set_eager(struct quiet *q, bool is_eager)
{
    if (q->is_eager != is_eager) {
        q->is_eager = is_eager;
        trim_set_eager(is_eager);
    }
}

static void quiet_step(struct node *n)
{
    struct quiet *q = &n->quiet;

    trim_pools(n->loop);
    if (q->looks == QUIET_COMPACT) {
        consensus_compact(n->consensus);
        for (unsigned i = 0; i < n->n_workers; i++) {
            worker_trim(&n->workers[i]);
        }
    } else if (q->looks == QUIET_FLUSH || q->looks == QUIET_SHRINK) {
        quiet_run(n, q->looks == QUIET_FLUSH ? quiet_flush : quiet_shrink);
    } else if (q->looks >= QUIET_TRIM && trim_memory()) {
        q->burst = 0;
        q->looks = 0;
    }
}

static void quiet_on_timer(struct timer *t)
{
    struct node *n = CONTAINER_OF(t, struct node, quiet.timer);
    struct quiet *q = &n->quiet;
    const uint64_t applied = fsm_applied(consensus_fsm(n->consensus));
    const uint64_t entries = applied - q->applied;
    const bool may_write = !n->stopping && !atomic_load(&n->disk_low);

    q->applied = applied;
    if (entries > QUIET_ENTRIES_MAX) {
        q->burst += entries;
        q->looks = 0;
    } else if (q->burst >= QUIET_BURST_ENTRIES && may_write) {
        q->looks++;
        quiet_step(n);
    } else {
        q->looks = 0;
    }
    if (may_write && loop_now_ms(n->loop) >= q->flushed_ms + QUIET_FLUSH_MS) {
        quiet_run(n, quiet_flush);
    }
    quiet_set_eager(q, q->looks >= QUIET_COMPACT);
    timer_start_on_beat(t, QUIET_LOOK_MS);
}

void quiet_start(struct node *n)
{
    n->quiet = (struct quiet){.applied = fsm_applied(consensus_fsm(n->consensus)),
                              .flushed_ms = loop_now_ms(n->loop),
                              .flush = {.done = quiet_on_flushed, .reply = n->mailbox}};
    timer_init(&n->quiet.timer, n->loop, quiet_on_timer);
    timer_start(&n->quiet.timer, QUIET_LOOK_MS);
}

void quiet_stop(struct node *n)
{
    timer_stop(&n->quiet.timer);
}

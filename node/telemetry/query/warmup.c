/* The warmup is a query without a result. Its plan tells which of two copies this node reads,
 * so that no memory goes to the other. */
#include "node/telemetry/query/warmup.h"

#include "base/check.h"
#include "base/clock.h"
#include "node/telemetry/query/run_i.h"

#define WARMUP_FIRST_MS 2000
#define WARMUP_EVERY_MS 2000
#define WARMUP_WARM_MS  10000
#define WARMUP_PAUSE_MS 10    /* After each step of 5 ms on the records thread. */
#define WARMUP_LINK_MS  60000 /* For so long after the start, it waits for missing nodes. */

/* --- on the query thread --- */

void warmup_finish(struct query_run *r)
{
    joiner_end(r);
    coordinator_finish(r);
}

static void warmup_join(struct query_run *r)
{
    if (r->has_joined_rows && !r->can_improve && !run_is_over(r)) {
        refresh_begin(r, joiner_run);
    } else {
        warmup_finish(r);
    }
}

static void warmup_on_data(struct query_run *r, struct shard *s, struct slice data)
{
    (void)s;
    r->engine->warmup.is_full = data.n > 0;
    r->round.is_enough = true;
}

static void warmup_on_step(struct query_run *r)
{
    struct warmup *w = &r->engine->warmup;

    if (!w->is_full && !run_is_over(r) && r->round.is_enough && r->round.has_gaps) {
        timer_start(&w->pause, WARMUP_PAUSE_MS);
    } else {
        w->warm_ms = clock_mono_ms(clock_system()) + WARMUP_WARM_MS;
        warmup_finish(r);
    }
}

static void warmup_step(struct timer *t)
{
    struct query_run *r = CONTAINER_OF(t, struct warmup, pause)->query.run;

    round_select_all(r);
    for (struct shard *s = r->shards; s < r->shards + r->n_shards; s++) {
        s->left.n = s->is_local ? s->left.n : 0;
    }
    round_begin(r, &(struct scan_request){.op = SCAN_WARM}, warmup_on_data, warmup_on_step);
}

void warmup_run(struct query_run *r)
{
    struct warmup *w = &r->engine->warmup;
    const uint64_t now_ms = clock_mono_ms(clock_system());

    buf_init(&w->joiner.write.rows, RUN_ROWS_BYTES);
    w->is_full = w->is_behind = false;
    if (now_ms < w->warm_ms || (r->missing.n > 0 && now_ms < w->began_ms + WARMUP_LINK_MS)) {
        warmup_join(r);
        return;
    }
    w->is_behind = true; /* Joining follows at once. */
    timer_init(&w->pause, r->engine->loop, warmup_step);
    warmup_step(&w->pause);
}

/* --- on the raft loop --- */

static void warmup_on_done(struct trace_query *q)
{
    struct warmup *w = CONTAINER_OF(q, struct warmup, query);

    trace_query_end(q);
    if (w->stopped != NULL) {
        w->stopped(w->stopped_arg);
    } else if (w->is_behind) {
        timer_start(&w->next, WARMUP_PAUSE_MS);
    } else {
        timer_start_on_beat(&w->next, WARMUP_EVERY_MS);
    }
}

static void warmup_on_timer(struct timer *t)
{
    trace_query_begin(&CONTAINER_OF(t, struct warmup, next)->query, SLICE(""));
}

void warmup_start(const struct cluster_query_env *by, struct loop *loop)
{
    struct warmup *w = &by->engine->warmup;

    w->query = (struct trace_query){
        .by = by, .reply = by->raft_mailbox, .done = warmup_on_done, .all_teams = true};
    w->began_ms = clock_mono_ms(clock_system());
    timer_init(&w->next, loop, warmup_on_timer);
    if (by->records != NULL && !consensus_is_gateway(by->consensus)) {
        timer_start(&w->next, WARMUP_FIRST_MS);
    }
}

void warmup_stop(const struct cluster_query_env *by, void (*done)(void *arg), void *arg)
{
    struct warmup *w = &by->engine->warmup;

    timer_stop(&w->next);
    w->stopped = done;
    w->stopped_arg = arg;
    if (w->query.run != NULL) {
        trace_query_cancel(&w->query);
    } else {
        done(arg);
    }
}

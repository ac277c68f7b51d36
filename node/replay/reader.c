/* Stores keep records by their arrival, and a replay needs them by their start. So the period is
 * divided until each part is small enough to sort in memory. */
#include "node/replay/reader.h"

#include <pthread.h>

#include "base/capacity/memory_budget.h"
#include "base/check.h"
#include "base/jsonw.h"
#include "base/threads/thread.h"
#include "node/telemetry/model/statement.h"

#define READER_BATCH     (memory_scaled(32768) + 1024)
#define READER_PARTS_MAX 8
#define READER_CANCEL_MS 100
#define READER_SAMPLE    5000
#define READER_NEWEST_MS 60000
#define READER_GROWTH    32
#define READER_QUIET_MS  (3 * 86400000ull) /* A shorter time without records is no gap in them. */

struct reader_range { /* Milliseconds, without the end. */
    uint64_t from, to;
};
struct reader_part {
    struct reader_range start;
    struct reader_range received; /* It lets the stores skip blocks. All zeros if it is unknown. */
    uint64_t n;
};
struct reader_query {
    struct trace_query query;
    struct replay *replay;
    pthread_mutex_t lock;
    pthread_cond_t wake;
    bool is_done;
};

static void reader_on_done(struct trace_query *query)
{
    struct reader_query *q = CONTAINER_OF(query, struct reader_query, query);

    (void)pthread_mutex_lock(&q->lock);
    q->is_done = true;
    (void)pthread_cond_signal(&q->wake);
    (void)pthread_mutex_unlock(&q->lock);
}

static void reader_run(struct replay_reader *k, struct reader_query *q, struct slice statement)
{
    (void)pthread_mutex_init(&q->lock, NULL);
    (void)pthread_cond_init(&q->wake, NULL);
    trace_query_begin(&q->query, statement);
    (void)pthread_mutex_lock(&q->lock);
    while (!q->is_done) {
        if (atomic_load(&k->is_canceled)) {
            trace_query_cancel(&q->query);
        }
        (void)thread_cond_wait_ms(&q->wake, &q->lock, READER_CANCEL_MS);
    }
    (void)pthread_mutex_unlock(&q->lock);
    (void)pthread_cond_destroy(&q->wake);
    (void)pthread_mutex_destroy(&q->lock);
}

/* This runs on the query thread, while the replay's own thread waits. */
static void reader_on_row(void *q, const struct row *row)
{
    replay_add(CONTAINER_OF(q, struct reader_query, query)->replay, row);
}

static struct slice reader_statement(const struct reader_part *p, bool counts, struct arena *a)
{
    struct jsonw_object o;
    struct jsonw *w = jsonw_begin(&o);

    jsonw_kstr(w, "from", "requests");
    jsonw_ku64(w, "since", p->start.from);
    jsonw_ku64(w, "until", p->start.to);
    jsonw_karr(w, "filter");
    jsonw_str(w, "model_asked=* " STATEMENT_WITH_OWN_CALLS);
    if (p->received.to > 0) {
        jsonw_str(w, arena_printf(a, "received>=%llu received<%llu",
                                  (unsigned long long)p->received.from,
                                  (unsigned long long)p->received.to));
    }
    jsonw_arr_end(w);
    if (counts) {
        jsonw_kstr(w, "measures", "count,min(start),max(start),min(received),max(received)");
    }
    return jsonw_finish(&o, a);
}

static struct reader_range reader_range(const struct value extremes[2])
{
    return (struct reader_range){(uint64_t)extremes[0].number / 1000,
                                 (uint64_t)extremes[1].number / 1000 + 1};
}

/* Adds the records of @p to the batch or, with @counts, narrows @p down to them. Without @r,
 * it does not matter if some are missing. */
static int reader_ask(struct replay_reader *k, struct replay *r, struct reader_part *p, bool counts)
{
    struct reader_query q = {{.by = k->by,
                              .reply = k->reply,
                              .done = reader_on_done,
                              .all_teams = k->team.n == 0,
                              .team = k->team,
                              .sees_cost = true,
                              .each = counts ? NULL : reader_on_row},
                             .replay = r};
    struct arena arena;

    if (atomic_load(&k->is_canceled)) {
        return Q_ECANCELED;
    }
    arena_init(&arena, NULL);
    reader_run(k, &q, reader_statement(p, counts, &arena));
    if (q.query.result.warning != NULL && r != NULL) {
        replay_set_partial(r);
    }
    if (q.query.status == 0 && counts) {
        const struct value *m = q.query.result.groups->measures;

        *p = (struct reader_part){reader_range(m + 1), reader_range(m + 3), (uint64_t)m->number};
    }
    k->err = q.query.err;
    trace_query_end(&q.query);
    arena_deinit(&arena);
    return q.query.status;
}

static int reader_walk(struct replay_reader *k, struct replay *r, struct reader_part *p)
{
    const uint64_t width = p->start.to - p->start.from;
    const uint64_t n = MIN(MIN(width, READER_PARTS_MAX), p->n * 3 / 2 / READER_BATCH + 1);
    int rv = 0;

    if (p->n == 0) {
        return 0;
    }
    if (p->n <= READER_BATCH || n == 1) {
        rv = reader_ask(k, r, p, false);
        replay_end_batch(r);
        atomic_fetch_add(&k->done, p->n);
        return rv;
    }
    for (uint64_t i = 0; i < n && rv == 0; i++) {
        struct reader_part part = {
            {p->start.from + width * i / n, p->start.from + width * (i + 1) / n}, p->received, 0};

        rv = reader_ask(k, r, &part, true);
        rv = rv != 0 ? rv : reader_walk(k, r, &part);
    }
    return rv;
}

/* Counts ever longer periods, so that a busy cluster scans only its newest records. Once a period
 * has too many, it bisects. */
int replay_reader_sample(void *reader, uint64_t *since_us, uint64_t until_us)
{
    const uint64_t end = until_us / 1000, longest = end - *since_us / 1000;
    uint64_t fits = 0, too_long = longest + 1, n = 0;
    struct replay_reader *k = reader;

    k->is_sample = true;
    while (n < READER_SAMPLE / 2 && fits + 1 < too_long) {
        const uint64_t ms = too_long <= longest
                                ? (fits + too_long) / 2
                                : MIN(longest, MAX(READER_NEWEST_MS, fits * READER_GROWTH));
        struct reader_part p = {.start = {end - ms, end}};
        const int rv = reader_ask(k, NULL, &p, true);

        if (rv != 0) {
            return rv;
        }
        if (p.n > READER_SAMPLE) {
            too_long = ms;
        } else {
            fits = ms;
            n = p.n;
        }
    }
    *since_us = n > 0 ? (end - fits) * 1000 : *since_us;
    return n > 0 ? 0 : Q_ENOTFOUND;
}

int replay_reader_read(void *reader, struct replay *r, uint64_t since_us, uint64_t until_us)
{
    struct reader_part all = {.start = {since_us / 1000, until_us / 1000}};
    const struct reader_range before = {all.start.from - READER_QUIET_MS, all.start.from};
    struct reader_part older = {before, before, 0};
    struct replay_reader *k = reader;
    const int rv = reader_ask(k, r, &all, true);

    if (rv == 0 && !k->is_sample && before.from < before.to &&
        reader_ask(k, NULL, &older, true) == 0 && older.n > 0) {
        replay_set_covered(r, since_us);
    }
    atomic_fetch_add(&k->total, all.n);
    return rv != 0 ? rv : reader_walk(k, r, &all);
}

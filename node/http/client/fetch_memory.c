/* Each response has a size limit. This file bounds the sum over all threads. Up to an eighth of the
 * memory budget, nothing happens. Beyond that, the process is measured:
 *
 *   short  With a copy of the sum, it would use over 3/4 of the budget. An origin's large responses
 *          are then read one at a time, oldest first, and TCP or the window holds the others back.
 *          While others wait, the one that is read is ended if its provider stands still, and
 *          goes to the back after five seconds, so all waits end.
 *   full   It uses over 7/8 of the budget. The origins that hold at least the average lose their
 *          largest responses. Until then the others wait, unless they hold little.
 *
 * A provider has been paid for a response, so waiting comes before ending. Every origin has its own
 * turn, and a small response does not wait for one, so a flood delays no other provider. */
#include "node/http/client/fetch_memory.h"

#include <stdatomic.h>

#include "base/capacity/memory_budget.h"
#include "base/metrics.h"
#include "node/http/client/fetch_i.h"

#define FETCH_LARGE_BYTES   (512u << 10) /* The relay holds less of a response that it passes. */
#define FETCH_LITTLE_BYTES  (4u << 20)   /* An origin with less goes on if memory is full. */
#define FETCH_MEASURE_BYTES (1u << 20)   /* The process is measured after this much growth, */
#define FETCH_TICK_MS       50           /* and at this interval. */
/* A response stands still if it grows by less than this in so many ticks. They are counted, because
 * time also passes while the worker is busy. */
#define FETCH_PROGRESS_BYTES (64u << 10)
#define FETCH_STALL_TICKS    40
#define FETCH_TURN_TICKS     100
#define FETCH_SHARE_MIN      (UPSTREAM_JSON_BYTES_MAX + (8u << 20)) /* The largest one fits. */

enum fetch_pressure { FETCH_AMPLE, FETCH_SHORT, FETCH_FULL };

static _Atomic uint64_t fetch_reading_bytes, fetch_other_bytes;
static _Atomic uint64_t fetch_n_holders; /* The pools that have part of fetch_reading_bytes. */

static uint64_t fetch_memory_share(void)
{
    const uint64_t share = memory_budget_bytes() / 8;

    return share > FETCH_SHARE_MIN ? share : FETCH_SHARE_MIN;
}

static enum fetch_pressure fetch_memory_pressure(void)
{
    const uint64_t sum = atomic_load(&fetch_reading_bytes) + atomic_load(&fetch_other_bytes);
    const uint64_t budget = memory_budget_bytes();
    uint64_t resident;

    if (sum <= fetch_memory_share()) {
        return FETCH_AMPLE;
    }
    resident = memory_resident_bytes();
    if (resident > budget - budget / 8) {
        return FETCH_FULL;
    }
    return resident + sum > budget - budget / 4 ? FETCH_SHORT : FETCH_AMPLE;
}

static void fetch_memory_add(_Atomic uint64_t *sum, size_t *counted, size_t bytes)
{
    atomic_fetch_add(sum, (uint64_t)bytes - *counted); /* It wraps around if the amount shrinks. */
    metric_add(METRIC_memory_connections_bytes, (int64_t)bytes - (int64_t)*counted);
    *counted = bytes;
}

bool fetch_memory_hold(size_t *counted, size_t bytes)
{
    const bool has_grown = bytes / FETCH_LARGE_BYTES > *counted / FETCH_LARGE_BYTES;

    if (bytes > FETCH_UNCOUNTED_BYTES || *counted > 0) {
        fetch_memory_add(&fetch_other_bytes, counted, bytes > FETCH_UNCOUNTED_BYTES ? bytes : 0);
    }
    return !has_grown || atomic_load(&fetch_other_bytes) < fetch_memory_share() / 2 ||
           fetch_memory_pressure() != FETCH_FULL;
}

void fetch_memory_take(struct fetch *f, size_t *counted)
{
    if (f->memory.kept_bytes > FETCH_UNCOUNTED_BYTES) {
        fetch_memory_add(&fetch_other_bytes, counted, f->memory.kept_bytes);
    }
}

/* --- an origin's responses --- */

static void fetch_memory_shed(struct fetch *f)
{
    metric_inc(METRIC_memory_evicted_total);
    buf_clear(&f->held);
    fetch_failed(f, Q_ENOMEM, "this node has too little free memory for the response");
}

/* It frees twice what may arrive until the next measurement, so that the sum falls. */
static void fetch_memory_shed_largest(struct pool_memory *m)
{
    const uint64_t reading = atomic_load(&fetch_reading_bytes);
    const size_t before = m->bytes;
    const bool has_grown = m->grown_bytes >= FETCH_MEASURE_BYTES;

    /* If little is being read, the memory is in complete responses or WebSockets. */
    if (reading < fetch_memory_share() / 2) {
        return;
    }
    /* The larger ones make room only at their ticks, and this one could grow much faster. */
    if (m->bytes * atomic_load(&fetch_n_holders) < reading) {
        m->is_shedding = m->is_shedding || m->bytes >= FETCH_LITTLE_BYTES;
        return;
    }
    while (m->bytes > 0 && before - m->bytes < 2 * FETCH_MEASURE_BYTES) {
        struct fetch *largest = LIST_FIRST(&m->fetches, struct fetch, memory.link);
        LIST_EACH (it, &m->fetches) {
            struct fetch *f = LIST_ENTRY(it, struct fetch, memory.link);
            largest = f->memory.bytes > largest->memory.bytes ? f : largest;
        }
        fetch_memory_shed(largest);
    }
    /* The owners free them at the end of the turn, in which many more sockets may be read. */
    if (m->bytes > 0 && has_grown) {
        m->is_shedding = true;
        timer_start(&m->timer, 1);
    }
}

static bool fetch_memory_must_wait(const struct fetch *f)
{
    const struct pool_memory *m = &f->pool->memory;

    return (m->is_shedding && f->memory.bytes > 0) ||
           (m->is_short && f->memory.bytes >= FETCH_LARGE_BYTES && f != m->turn);
}

/* Returns whether a response waits. */
static bool fetch_memory_review(struct pool_memory *m)
{
    const enum fetch_pressure pressure = fetch_memory_pressure();
    /* Complete responses are being converted, and must not arrive faster than they leave. */
    const bool may_begin = atomic_load(&fetch_other_bytes) < fetch_memory_share() / 2 ||
                           m->n_ticks >= FETCH_STALL_TICKS;
    bool has_waiting = false;

    m->is_short = pressure != FETCH_AMPLE;
    if (pressure == FETCH_FULL) {
        fetch_memory_shed_largest(m);
    }
    m->grown_bytes = 0;
    LIST_EACH (it, &m->fetches) {
        struct fetch *f = LIST_ENTRY(it, struct fetch, memory.link);
        if (m->turn == NULL && may_begin && !m->is_shedding && fetch_memory_must_wait(f)) {
            m->turn = f;
            m->turn_bytes = f->memory.bytes;
            m->n_ticks = m->n_turn_ticks = 0;
        }
        fetch_set_waiting(f, fetch_memory_must_wait(f));
        has_waiting = has_waiting || f->memory.is_waiting;
    }
    return has_waiting;
}

static void fetch_memory_on_tick(struct timer *t)
{
    struct pool_memory *m = CONTAINER_OF(t, struct pool_memory, timer);
    bool has_waiting;

    timer_start(t, FETCH_TICK_MS);
    m->is_shedding = false;
    has_waiting = fetch_memory_review(m);
    if (has_waiting && m->turn != NULL && ++m->n_turn_ticks > FETCH_TURN_TICKS) {
        list_remove(&m->turn->memory.link);
        list_push_back(&m->fetches, &m->turn->memory.link);
        m->turn = NULL;
    } else if (!has_waiting ||
               (m->turn != NULL && m->turn->memory.bytes >= m->turn_bytes + FETCH_PROGRESS_BYTES)) {
        m->turn_bytes = m->turn != NULL ? m->turn->memory.bytes : 0;
        m->n_ticks = 0;
    } else if (m->turn == NULL) {
        m->n_ticks++;
    } else if (!m->turn->paused && !m->is_shedding && ++m->n_ticks > FETCH_STALL_TICKS) {
        fetch_memory_shed(m->turn); /* It stands still, and not because of this node. */
    }
}

void fetch_memory_init(struct pool_memory *m, struct loop *loop)
{
    list_init(&m->fetches);
    timer_init(&m->timer, loop, fetch_memory_on_tick);
}

void fetch_memory_set(struct fetch *f, size_t bytes)
{
    struct pool_memory *m = &f->pool->memory;

    if (f->memory.bytes == 0) {
        list_push_back(&m->fetches, &f->memory.link);
    }
    if (m->bytes == 0) {
        atomic_fetch_add(&fetch_n_holders, 1);
        timer_start(&m->timer, FETCH_TICK_MS);
    }
    m->bytes += bytes - f->memory.bytes;
    m->grown_bytes += bytes > f->memory.bytes ? bytes - f->memory.bytes : 0;
    fetch_memory_add(&fetch_reading_bytes, &f->memory.bytes, bytes);
    if (f == m->turn && bytes < FETCH_LARGE_BYTES) {
        m->turn = NULL;
        m->n_ticks = 0;
        timer_start(&m->timer, 1);
    }
    if (bytes == 0) {
        list_remove(&f->memory.link);
    }
    if (m->bytes == 0) {
        atomic_fetch_sub(&fetch_n_holders, 1);
        timer_stop(&m->timer);
        m->is_short = m->is_shedding = false;
    }
}

/* Returns whether @f is or was counted. */
static bool fetch_memory_update(struct fetch *f)
{
    const size_t bytes = f->memory.kept_bytes + f->held.n + f->arena.used_bytes;
    /* Only what is counted can wait, and after its first block a socket is read in bulk. */
    const size_t uncounted = FETCH_UNCOUNTED_BYTES / (f->pool->memory.is_shedding ? 8 : 1);

    if ((bytes <= uncounted && f->memory.bytes == 0) || f->done) {
        return false;
    }
    fetch_memory_set(f, bytes > uncounted ? bytes : 0);
    fetch_set_waiting(f, fetch_memory_must_wait(f));
    return true;
}

void fetch_memory_count(struct fetch *f)
{
    if (fetch_memory_update(f) && f->pool->memory.grown_bytes >= FETCH_MEASURE_BYTES) {
        (void)fetch_memory_review(&f->pool->memory);
    }
}

void fetch_memory_keep(struct fetch *f, size_t bytes)
{
    if (f != NULL) {
        f->memory.kept_bytes = bytes;
        if (f->memory.bytes > 0) {
            (void)fetch_memory_update(f);
        }
    }
}

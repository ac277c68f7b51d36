/* Counts the memory that waits for clients, and closes connections when it grows too large.
 *
 * Each protocol bounds what one connection holds, by reading no further. This file bounds the sum.
 * A listener adds up three figures over its connections, each with a limit in proportion to its
 * part of the memory budget:
 *
 *   anonymous data         the headers, bodies and unread responses of requests that have no
 *                          accepted credential; the largest holders lose them
 *   anonymous connections  the fixed cost of connections that never showed one; the oldest go
 *   all                    those, and the idle connections, unfinished requests and unread
 *                          responses of known callers; the largest holders go, but only while the
 *                          process is near its budget
 *
 * A complete request that waits for the node or a provider counts for nothing here. */
#include "base/capacity/memory_budget.h"
#include "base/log.h"
#include "base/metrics.h"
#include "node/http/server/session.h"

#define SESSION_FIXED_BYTES        2048
#define SESSION_ANONYMOUS_MIN      (2u << 20) /* The dashboard's files must fit. */
#define SESSION_ANONYMOUS_MAX      (16u << 20)
#define SESSION_WAITING_BYTES      4096 /* Less than this does not count as waiting. */
#define SESSION_WAITING_GRACE_MS   2000
#define SESSION_MEMORY_CHECK_BYTES (1u << 20) /* The process is measured after this much growth, */
#define SESSION_MEMORY_CHECK_MS    250        /* or after this time. */
#define SESSION_MEMORY_LOG_MS      10000

static void session_memory_set(struct session *s, const size_t bytes[SESSION_USE_N_])
{
    struct serve_memory *m = &s->serve->memory;

    if (bytes[SESSION_USE_ALL] != s->held[SESSION_USE_ALL]) {
        metric_add(METRIC_memory_connections_bytes,
                   (int64_t)bytes[SESSION_USE_ALL] - (int64_t)s->held[SESSION_USE_ALL]);
    }
    for (int use = 0; use < SESSION_USE_N_; use++) {
        m->bytes[use] += bytes[use] - s->held[use]; /* It wraps around if the session shrinks. */
        s->held[use] = bytes[use];
    }
}

static bool session_memory_needs_check(const struct serve_memory *m)
{
    return m->bytes[SESSION_USE_ANONYMOUS_DATA] > m->limits[SESSION_USE_ANONYMOUS_DATA] ||
           m->bytes[SESSION_USE_ANONYMOUS_FIXED] > m->limits[SESSION_USE_ANONYMOUS_FIXED] ||
           m->bytes[SESSION_USE_ALL] > m->check_at_bytes;
}

void session_memory_report(struct session *s, const struct session_usage *u)
{
    struct serve_memory *m = &s->serve->memory;
    const struct stream_usage stream = stream_usage(s->stream);
    const size_t fixed = SESSION_FIXED_BYTES + stream.fixed_bytes + u->fixed_bytes;
    const size_t queued = stream.queued_bytes + u->queued_bytes;

    s->data_bytes = queued + u->anonymous_bytes + u->authenticated_bytes;
    if (s->data_bytes < SESSION_WAITING_BYTES) {
        s->waiting_since_ms = 0;
    } else if (s->waiting_since_ms == 0) {
        s->waiting_since_ms = loop_now_ms(s->loop);
    }
    session_memory_set(s, (size_t[]){[SESSION_USE_ANONYMOUS_DATA] =
                                         u->anonymous_bytes + (s->is_known ? 0 : queued),
                                     [SESSION_USE_ANONYMOUS_FIXED] = s->is_known ? 0 : fixed,
                                     [SESSION_USE_ALL] = fixed + s->data_bytes});
    if (session_memory_needs_check(m)) {
        loop_at_turn_end(s->loop, &m->task);
    }
}

void session_memory_count(struct session *s)
{
    if (s->ops != NULL) {
        s->ops->count_memory(s);
    } else if (!s->closing) {
        session_memory_report(s, &(struct session_usage){.fixed_bytes = 0});
    }
}

void session_memory_leave(struct session *s)
{
    s->data_bytes = 0;
    session_memory_set(s, (size_t[SESSION_USE_N_]){0});
}

/* --- relief --- */

static void session_memory_evict(struct session *s, enum session_use use)
{
    struct serve *serve = s->serve;
    const uint64_t now_ms = loop_now_ms(s->loop);

    metric_inc(METRIC_memory_evicted_total);
    if (now_ms >= serve->memory.log_at_ms) {
        serve->memory.log_at_ms = now_ms + SESSION_MEMORY_LOG_MS;
        LOG_WARN("client connections hold too much memory, so some are closed",
                 LOG_STR("address", stream_peer_addr(s->stream)), LOG_U64("bytes", s->held[use]),
                 LOG_STR("credential", use == SESSION_USE_ALL && s->is_known ? "valid" : "none"));
    }
    serve_trim_soon(serve);
    /* A proxy carries the requests of strangers and of known callers on one connection. */
    if (use == SESSION_USE_ANONYMOUS_DATA && s->is_known && !s->closing &&
        s->ops->reset_anonymous != NULL) {
        s->ops->reset_anonymous(s);
        return;
    }
    /* The socket closes at the end of the turn, but many more may be read before that. */
    session_close(s);
    if (s->ops != NULL) {
        s->ops->on_gone(s, Q_ERESET);
        s->ops = NULL;
        s->proto = NULL;
    }
    timer_stop(&s->timer); /* It is the protocol's, and may be due in this turn. */
    session_memory_leave(s);
}

/* Returns what closing @s would free, or 0 if it must stay. */
static size_t session_memory_weight(struct session *s, enum session_use use, uint64_t grace_ms)
{
    if (use != SESSION_USE_ALL || !s->is_known || s->ops == NULL || s->closing) {
        return s->held[use];
    }
    if (s->waiting_since_ms != 0) {
        return loop_now_ms(s->loop) >= s->waiting_since_ms + grace_ms ? s->held[use] : 0;
    }
    return s->data_bytes == 0 && s->ops->is_idle != NULL && s->ops->is_idle(s) ? s->held[use] : 0;
}

/* It frees an eighth more than it must, so that a flood pays for one search with many sessions.
 * Each round takes the sessions that hold at least half as much as the largest, oldest first.
 * Sessions that must stay are left out of the sum, or small ones would be closed in their place. */
static void session_memory_reduce(struct serve *serve, enum session_use use, uint64_t grace_ms)
{
    const struct serve_memory *m = &serve->memory;
    uint64_t goal = m->limits[use] - m->limits[use] / 8;
    size_t least = 0;

    if (m->bytes[use] <= m->limits[use]) {
        return;
    }
    LIST_EACH (it, &serve->sessions) {
        struct session *s = LIST_ENTRY(it, struct session, link);
        const size_t weight = session_memory_weight(s, use, grace_ms);
        goal += s->held[use] - weight;
        least = weight / 2 > least ? weight / 2 : least;
    }
    if (use == SESSION_USE_ANONYMOUS_FIXED) {
        least = 1; /* A handshake costs the most, and the newest is likely a real client's. */
    }
    for (; least > 0 && m->bytes[use] > goal; least /= 2) {
        LIST_EACH (it, &serve->sessions) {
            struct session *s = LIST_ENTRY(it, struct session, link);
            if (m->bytes[use] > goal && session_memory_weight(s, use, grace_ms) >= least) {
                session_memory_evict(s, use);
            }
        }
    }
}

static void session_memory_check_process(struct serve *serve)
{
    struct serve_memory *m = &serve->memory;
    const uint64_t budget = memory_budget_bytes();

    m->check_at_bytes = m->limits[SESSION_USE_ALL];
    if (m->bytes[SESSION_USE_ALL] <= m->check_at_bytes) {
        return;
    }
    if (memory_resident_bytes() > budget - budget / 4) {
        const bool is_urgent = metric_read(METRIC_memory_connections_bytes) > (int64_t)(budget / 3);
        session_memory_reduce(serve, SESSION_USE_ALL, is_urgent ? 0 : SESSION_WAITING_GRACE_MS);
    }
    m->check_at_bytes = m->bytes[SESSION_USE_ALL] + SESSION_MEMORY_CHECK_BYTES;
    timer_start(&m->timer, SESSION_MEMORY_CHECK_MS);
}

void session_memory_relieve(struct serve *serve)
{
    if (session_memory_needs_check(&serve->memory)) {
        session_memory_reduce(serve, SESSION_USE_ANONYMOUS_DATA, 0);
        session_memory_reduce(serve, SESSION_USE_ANONYMOUS_FIXED, 0);
        if (serve->memory.bytes[SESSION_USE_ALL] > serve->memory.check_at_bytes) {
            session_memory_check_process(serve);
        }
    }
}

static void session_memory_on_task(struct loop_task *t)
{
    session_memory_relieve(CONTAINER_OF(t, struct serve, memory.task));
}

static void session_memory_on_timer(struct timer *t)
{
    session_memory_check_process(CONTAINER_OF(t, struct serve, memory.timer));
}

void session_memory_init(struct serve *serve)
{
    struct serve_memory *m = &serve->memory;
    const uint64_t part = serve->cfg.memory_bytes > 0 ? serve->cfg.memory_bytes : INT64_MAX;
    const uint64_t data = part / 16 < SESSION_ANONYMOUS_MAX ? part / 16 : SESSION_ANONYMOUS_MAX;

    m->limits[SESSION_USE_ANONYMOUS_DATA] =
        data > SESSION_ANONYMOUS_MIN ? data : SESSION_ANONYMOUS_MIN;
    m->limits[SESSION_USE_ANONYMOUS_FIXED] = part / 4;
    m->limits[SESSION_USE_ALL] = m->check_at_bytes = part / 8;
    loop_task_init(&m->task, session_memory_on_task);
    timer_init(&m->timer, serve->cfg.loop, session_memory_on_timer);
}

void session_memory_deinit(struct serve *serve)
{
    loop_task_cancel(&serve->memory.task);
    timer_stop(&serve->memory.timer);
}

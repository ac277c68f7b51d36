/* Counts the memory that waits for clients, and closes connections when it grows too large.
 *
 * Each protocol bounds what one connection holds, by reading no further. This file bounds the sum.
 * A listener adds up three figures over its connections, each with a limit in proportion to its
 * part of the memory budget:
 *
 *   anonymous data  the headers, bodies and unread responses of requests that have no accepted
 *                   credential; the largest holders lose them
 *   undecided       the fixed cost of connections that never showed one, and requests whose
 *                   credential is being checked; the oldest go, and sooner if the process is near
 *                   its budget
 *   known           the idle connections, unfinished requests and unread responses of known
 *                   callers; the largest that stand still go, but only near the budget
 *
 * Strangers add nothing to the last figure, so they cannot get a known caller cut. A complete
 * request of a known caller that waits for the node or a provider counts for nothing here. */
#include <stdatomic.h>
#include <string.h>

#include "base/capacity/memory_budget.h"
#include "base/log.h"
#include "base/metrics.h"
#include "node/http/server/session.h"
#include "node/http/server/trim.h"

#define SESSION_FIXED_BYTES        2048
#define SESSION_PART_MIN           (8u << 20)  /* Closing connections would free too little. */
#define SESSION_URGENT_MIN         (32u << 20) /* A few large responses are no flood. */
#define SESSION_ANONYMOUS_MIN      (2u << 20)  /* The dashboard's files must fit. */
#define SESSION_ANONYMOUS_MAX      (16u << 20)
#define SESSION_PUBLIC_RESPONSES   4    /* So many scrapes fit, however many metrics there are. */
#define SESSION_WAITING_BYTES      4096 /* Less than this does not count as waiting. */
#define SESSION_WAITING_GRACE_MS   2000
#define SESSION_MEMORY_CHECK_BYTES (1u << 20) /* The process is measured after this much growth, */
#define SESSION_MEMORY_CHECK_MS    250        /* or after this time. */
#define SESSION_MEMORY_LOG_MS      10000

/* What known callers hold, on the listeners where that is much. */
static _Atomic uint64_t session_known_bytes;

static void session_memory_set(struct session *s, const size_t bytes[SESSION_USE_N_])
{
    struct serve_memory *m = &s->serve->memory;
    int64_t grown = 0;

    for (int use = 0; use < SESSION_USE_N_; use++) {
        grown += (int64_t)bytes[use] - (int64_t)s->held[use];
        m->bytes[use] += bytes[use] - s->held[use]; /* It wraps around if the session shrinks. */
        s->held[use] = bytes[use];
    }
    if (grown != 0) {
        metric_add(METRIC_memory_connections_bytes, grown);
    }
}

/* Returns the figures whose limits depend on the process. */
static uint64_t session_memory_elastic_bytes(const struct serve_memory *m)
{
    return m->bytes[SESSION_USE_UNDECIDED] + m->bytes[SESSION_USE_KNOWN];
}

static bool session_memory_needs_check(const struct serve_memory *m)
{
    return m->bytes[SESSION_USE_ANONYMOUS_DATA] > m->limits[SESSION_USE_ANONYMOUS_DATA] ||
           m->bytes[SESSION_USE_UNDECIDED] > m->limits[SESSION_USE_UNDECIDED] ||
           session_memory_elastic_bytes(m) > m->check_at_bytes;
}

/* A write that leaves some bytes unsent has no callback. */
static void session_memory_note_sent(struct session *s, size_t unsent_bytes)
{
    if (unsent_bytes < s->unsent_bytes) {
        s->moved_ms = loop_now_ms(s->loop);
    }
    s->unsent_bytes = unsent_bytes;
}

void session_memory_report(struct session *s, const struct session_usage *u)
{
    struct serve_memory *m = &s->serve->memory;
    const struct stream_usage stream = stream_usage(s->stream);
    const size_t fixed = SESSION_FIXED_BYTES + stream.fixed_bytes + u->fixed_bytes;
    const size_t queued = stream.queued_bytes + u->queued_bytes;
    const size_t data = queued + u->request_bytes[SESSION_USE_ANONYMOUS_DATA] +
                        u->request_bytes[SESSION_USE_UNDECIDED] +
                        u->request_bytes[SESSION_USE_KNOWN];
    size_t bytes[SESSION_USE_N_];

    if (s->data_bytes < SESSION_WAITING_BYTES && data >= SESSION_WAITING_BYTES) {
        s->moved_ms = loop_now_ms(s->loop);
    }
    s->data_bytes = data;
    session_memory_note_sent(s, stream.queued_bytes);
    memcpy(bytes, u->request_bytes, sizeof bytes);
    bytes[s->is_known ? SESSION_USE_KNOWN : SESSION_USE_UNDECIDED] += fixed;
    bytes[s->is_known ? SESSION_USE_KNOWN : SESSION_USE_ANONYMOUS_DATA] += queued;
    session_memory_set(s, bytes);
    if (SESSION_PUBLIC_RESPONSES * u->public_response_bytes >
        m->limits[SESSION_USE_ANONYMOUS_DATA]) {
        m->limits[SESSION_USE_ANONYMOUS_DATA] = SESSION_PUBLIC_RESPONSES * u->public_response_bytes;
    }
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

static void session_memory_evict(struct session *s, enum session_use use, uint64_t grace_ms)
{
    struct serve *serve = s->serve;
    const uint64_t now_ms = loop_now_ms(s->loop);

    metric_inc(METRIC_memory_evicted_total);
    if (now_ms >= serve->memory.log_at_ms) {
        serve->memory.log_at_ms = now_ms + SESSION_MEMORY_LOG_MS;
        LOG_WARN("client connections hold too much memory, so some are closed",
                 LOG_STR("address", stream_peer_addr(s->stream)), LOG_U64("bytes", s->held[use]),
                 LOG_STR("credential", use == SESSION_USE_KNOWN ? "valid" : "none"));
    }
    serve_trim_soon(serve);
    /* A proxy carries the requests of strangers and of known callers on one connection. */
    if (s->is_known && !s->closing && s->ops->shed != NULL && s->ops->shed(s, use, grace_ms)) {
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

/* Returns what evicting @s would free, or 0 if it must stay. */
static size_t session_memory_weight(struct session *s, enum session_use use, uint64_t grace_ms)
{
    size_t stalled;

    if (use != SESSION_USE_KNOWN || s->held[use] == 0 || s->closing) {
        return s->held[use];
    }
    if (s->data_bytes == 0) {
        return s->ops->is_idle != NULL && s->ops->is_idle(s) ? s->held[use] : 0;
    }
    session_memory_note_sent(s, stream_unsent(s->stream));
    if (s->ops->stalled_bytes != NULL &&
        (s->unsent_bytes == 0 || s->moved_ms + grace_ms > loop_now_ms(s->loop))) {
        stalled = s->ops->stalled_bytes(s, grace_ms);
        return stalled < s->held[use] ? stalled : s->held[use];
    }
    return s->data_bytes >= SESSION_WAITING_BYTES && loop_now_ms(s->loop) >= s->moved_ms + grace_ms
               ? s->held[use]
               : 0;
}

/* It frees an eighth more than it must, so that a flood pays for one search with many sessions.
 * Each round takes the sessions that hold at least half as much as the largest, oldest first.
 * What must stay is left out of the sum, or small sessions would be closed in its place. */
static void session_memory_reduce(struct serve *serve, enum session_use use, uint64_t limit,
                                  uint64_t grace_ms)
{
    const struct serve_memory *m = &serve->memory;
    uint64_t goal = limit - limit / 8;
    size_t least = 0;

    if (m->bytes[use] <= limit) {
        return;
    }
    LIST_EACH (it, &serve->sessions) {
        struct session *s = LIST_ENTRY(it, struct session, link);
        const size_t weight = session_memory_weight(s, use, grace_ms);
        goal += s->held[use] - weight;
        least = weight / 2 > least ? weight / 2 : least;
    }
    if (use == SESSION_USE_UNDECIDED) {
        least = 1; /* A handshake costs the most, and the newest is likely a real client's. */
    }
    for (; least > 0 && m->bytes[use] > goal; least /= 2) {
        LIST_EACH (it, &serve->sessions) {
            struct session *s = LIST_ENTRY(it, struct session, link);
            if (m->bytes[use] > goal && session_memory_weight(s, use, grace_ms) >= least) {
                session_memory_evict(s, use, grace_ms);
            }
        }
    }
}

/* Returns the sum over all listeners, with @bytes as this one's part. */
static uint64_t session_memory_publish(struct serve_memory *m, uint64_t bytes)
{
    const uint64_t more = bytes - m->published_bytes; /* It wraps around if the part shrinks. */

    m->published_bytes = bytes;
    return atomic_fetch_add(&session_known_bytes, more) + more;
}

/* What a worker has freed stays resident, and other threads cannot reuse it. */
static void session_memory_trim(struct serve_memory *m)
{
    const uint64_t bytes = session_memory_elastic_bytes(m);

    if (bytes > m->peak_bytes ||
        (m->peak_bytes - bytes > m->limits[SESSION_USE_KNOWN] &&
         memory_resident_bytes() > memory_budget_bytes() / 2 && trim_memory())) {
        m->peak_bytes = bytes;
    }
}

static void session_memory_check_process(struct serve *serve)
{
    struct serve_memory *m = &serve->memory;
    const uint64_t budget = memory_budget_bytes();
    uint64_t resident, known;

    session_memory_trim(m);
    m->check_at_bytes = m->limits[SESSION_USE_KNOWN];
    if (session_memory_elastic_bytes(m) <= m->check_at_bytes) {
        (void)session_memory_publish(m, 0);
        return;
    }
    resident = memory_resident_bytes();
    known = session_memory_publish(m, m->bytes[SESSION_USE_KNOWN]);
    /* The last quarter is for queries, strangers and the program's code. */
    if (resident > budget - budget / 4) {
        /* Callers who fill memory this fast would not stand still before it is full. */
        const bool is_urgent =
            known > SESSION_URGENT_MIN && known > budget / 8 && resident + known > budget;
        session_memory_reduce(serve, SESSION_USE_UNDECIDED, m->limits[SESSION_USE_UNDECIDED] / 4,
                              0);
        session_memory_reduce(serve, SESSION_USE_KNOWN, m->limits[SESSION_USE_KNOWN],
                              is_urgent ? 0 : SESSION_WAITING_GRACE_MS);
    }
    (void)session_memory_publish(m, m->bytes[SESSION_USE_KNOWN]);
    m->check_at_bytes = session_memory_elastic_bytes(m) + SESSION_MEMORY_CHECK_BYTES;
    timer_start(&m->timer, SESSION_MEMORY_CHECK_MS);
}

void session_memory_relieve(struct serve *serve)
{
    const struct serve_memory *m = &serve->memory;

    if (session_memory_needs_check(m)) {
        for (enum session_use use = 0; use < SESSION_USE_KNOWN; use++) {
            session_memory_reduce(serve, use, m->limits[use], 0);
        }
        if (session_memory_elastic_bytes(m) > m->check_at_bytes) {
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
    const uint64_t given = serve->cfg.memory_bytes > 0 ? serve->cfg.memory_bytes : INT64_MAX;
    const uint64_t part = given > SESSION_PART_MIN ? given : SESSION_PART_MIN;
    const uint64_t data = part / 16 < SESSION_ANONYMOUS_MAX ? part / 16 : SESSION_ANONYMOUS_MAX;

    m->limits[SESSION_USE_ANONYMOUS_DATA] =
        data > SESSION_ANONYMOUS_MIN ? data : SESSION_ANONYMOUS_MIN;
    m->limits[SESSION_USE_UNDECIDED] = part / 4;
    m->limits[SESSION_USE_KNOWN] = m->check_at_bytes = part / 8;
    loop_task_init(&m->task, session_memory_on_task);
    timer_init(&m->timer, serve->cfg.loop, session_memory_on_timer);
}

void session_memory_deinit(struct serve *serve)
{
    (void)session_memory_publish(&serve->memory, 0);
    loop_task_cancel(&serve->memory.task);
    timer_stop(&serve->memory.timer);
}

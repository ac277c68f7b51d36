/* A fetch: deadlines, the one automatic resend, and exactly one end. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "node/http/client/fetch_i.h"

/* What the official SDKs wait: ten minutes for the next byte, and as long as it flows. */
#define CONNECT_MS    3000
#define FIRST_BYTE_MS 600000
#define IDLE_MS       600000
#define FETCH_RACE_US 2000000 /* Longer than any round trip. */
#define WHY_BYTES_MAX 255
#define HELD_MAX      (H2_UPSTREAM_WINDOW + (128u << 10)) /* No protocol gives more while paused. */

static void fetch_free(struct fetch *f)
{
    struct arena arena = f->arena;

    timer_stop(&f->stage_timer);
    timer_stop(&f->total_timer);
    loop_task_cancel(&f->fail_task);
    loop_task_cancel(&f->deliver_task);
    chunkq_deinit(&f->body);
    chunkq_deinit(&f->resend);
    buf_deinit(&f->held);
    pool_fetch_gone(f->pool);
    arena_deinit(&arena); /* f lies in it. */
}

/* The connection goes on without us, or is closed when the answer is not complete. */
static void fetch_detach(struct fetch *f)
{
    struct conn *c = f->conn;

    if (f->memory.bytes > 0) {
        fetch_memory_set(f, 0);
    }
    pool_forget(f);
    f->conn = NULL;
    if (c != NULL) {
        conn_release(c, f);
    }
}

/* The last callback may close the client, so a fetch without a connection counts as one. */
static void fetch_finish(struct fetch *f, const struct fetch_failure *why)
{
    struct upstream *u = f->upstream;

    u->n_conns++;
    if (why != NULL) {
        f->ops->on_fail(f, why);
    } else {
        f->ops->on_end(f);
    }
    fetch_free(f);
    upstream_conn_gone(u);
}

static void fetch_on_fail_task(struct loop_task *t)
{
    struct fetch *f = CONTAINER_OF(t, struct fetch, fail_task);

    fetch_finish(f, &f->failure);
}

/* The keep-alive race: the other side closed while our request was on its way. That shows within a
 * round trip. After a later close the request may have been processed and billed, so the caller
 * must learn of it. */
static bool fetch_lost_race(const struct fetch *f, int status)
{
    return f->reused && !f->was_resent && f->stage == FETCH_SENT && f->conn != NULL &&
           f->conn->n_read == f->conn_n_read && (status == Q_ERESET || status == Q_EIO) &&
           loop_now_us(f->upstream->loop) - f->sent_us < FETCH_RACE_US;
}

static void fetch_fail(struct fetch *f, int status, bool maybe_processed, const char *why)
{
    f->done = true;
    f->failure = (struct fetch_failure){
        .status = status, .stage = f->stage, .maybe_processed = maybe_processed};
    f->failure.why = arena_printf(&f->arena, "%.*s", WHY_BYTES_MAX,
                                  why != NULL && why[0] != 0 ? why : err_str(status));
    timer_stop(&f->stage_timer);
    fetch_detach(f);
    if (f->held.n > 0) { /* What came before is delivered before. */
        f->after = FETCH_AFTER_FAIL;
        return;
    }
    timer_stop(&f->total_timer);
    loop_at_turn_end(f->upstream->loop, &f->fail_task); /* Never from inside a call of ours. */
}

/* Once more, with the same body. */
static void fetch_resubmit(struct fetch *f)
{
    if (f->has_forgotten_body) {
        fetch_fail(f, Q_ERESET, false, "it did not take the request");
        return;
    }
    f->reused = false;
    f->stage = FETCH_CONNECTING;
    f->sent_us = 0;
    chunkq_consume(&f->body, f->body.n_bytes);
    chunkq_share(&f->body, &f->resend);
    fetch_detach(f);
    timer_start(&f->stage_timer, f->timeouts.connect_ms);
    pool_submit(f->pool, f);
}

void fetch_failed(struct fetch *f, int status, const char *why)
{
    const bool is_stale = !f->done && fetch_lost_race(f, status);

    if (f->done) {
        return;
    }
    /* With other fetches on the connection, the bytes that are missing may be theirs. */
    if (is_stale &&
        (!f->is_counted || (f->conn->lone == f && stream_was_unheard(f->conn->stream)))) {
        f->was_resent = true;
        f->fresh_seq = f->upstream->seq;
        fetch_resubmit(f);
        return;
    }
    fetch_fail(f, status, f->stage != FETCH_CONNECTING, why);
    f->failure.was_stale = is_stale;
}

void fetch_refused(struct fetch *f, const char *why)
{
    if (f->done) {
        return;
    }
    if (f->n_refused < FETCH_RESENDS_MAX) {
        f->n_refused++;
        fetch_resubmit(f);
        return;
    }
    fetch_fail(f, Q_ERESET, false, why);
}

/* Returns false if the owner cannot choose to go on. Otherwise @f may be gone. */
static bool fetch_report_late(struct fetch *f, const char *why)
{
    const uint64_t waited_ms = (loop_now_us(f->upstream->loop) - f->sent_us) / 1000;
    const struct fetch_failure late = {Q_ETIMEDOUT, f->stage, .maybe_processed = true, .why = why};

    if (f->ops->on_late == NULL || f->stage == FETCH_CONNECTING || f->done || f->paused ||
        waited_ms + 1000 >= FIRST_BYTE_MS) {
        return false;
    }
    f->timeouts = (struct fetch_timeouts){f->timeouts.connect_ms, FIRST_BYTE_MS, IDLE_MS, 0};
    timer_stop(&f->total_timer);
    timer_start(&f->stage_timer, FIRST_BYTE_MS - waited_ms);
    f->ops->on_late(f, &late);
    return true;
}

static void fetch_on_stage_late(struct timer *t)
{
    struct fetch *f = CONTAINER_OF(t, struct fetch, stage_timer);
    static const char *const why[] = {"timed out while connecting",
                                      "timed out waiting for the response",
                                      "the response has stalled"};

    if (f->stage == FETCH_CONNECTING && f->pool->n_conns >= f->upstream->conns_max) {
        char own[128]; /* Not the other side's fault. */
        (void)snprintf(own, sizeof own,
                       "all %zu connections to it are in use (limits.provider_connections)",
                       f->upstream->conns_max);
        fetch_failed(f, Q_EBUSY, own);
        return;
    }
    if (!fetch_report_late(f, why[f->stage])) {
        fetch_failed(f, Q_ETIMEDOUT, why[f->stage]);
    }
}

static void fetch_on_total_late(struct timer *t)
{
    struct fetch *f = CONTAINER_OF(t, struct fetch, total_timer);
    const char *why = "the response exceeded the total timeout";

    if (fetch_report_late(f, why)) {
        return;
    }
    buf_clear(&f->held); /* Nobody has taken it in all that time. */
    if (f->after != FETCH_AFTER_NOTHING) {
        f->after = FETCH_AFTER_NOTHING;
        f->done = false;
    }
    fetch_failed(f, Q_ETIMEDOUT, why);
}

static void fetch_give_back(struct fetch *f, size_t n)
{
    if (f->memory.is_waiting) {
        f->memory.owed_bytes += n;
    } else if (f->conn != NULL) {
        f->conn->ops->taken(f->conn, f, n);
    }
}

static inline void fetch_deliver(struct fetch *f, struct block *block, const char *p, size_t n)
{
    f->memory.kept_bytes += n;
    f->in_callback = true;
    f->ops->on_body(f, block, p, n);
    f->in_callback = false;
    if (!f->canceled) {
        fetch_memory_count(f);
        fetch_give_back(f, n);
    }
}

/* What came while paused, then the end if that has come too. */
static void fetch_on_deliver(struct loop_task *t)
{
    struct fetch *f = CONTAINER_OF(t, struct fetch, deliver_task);
    size_t n = f->held.n;

    if (f->paused || f->canceled) {
        return;
    }
    if (n > 0) {
        struct block *block = block_new(n);
        memcpy(block->data, f->held.p, n);
        buf_clear(&f->held);
        fetch_deliver(f, block, block->data, n);
        block_unref(block);
        if (f->canceled) {
            return;
        }
    }
    if (f->after == FETCH_AFTER_END) {
        fetch_finish(f, NULL);
    } else if (f->after == FETCH_AFTER_FAIL) {
        timer_stop(&f->total_timer);
        loop_at_turn_end(f->upstream->loop, &f->fail_task);
    }
}

static uint64_t fetch_or(uint64_t given, uint64_t otherwise)
{
    return given != 0 ? given : otherwise;
}

/* What must not reach a wire. NULL: nothing. */
static const char *fetch_refuses(const struct fetch *f, const struct origin *o)
{
    size_t host_n = strlen(o->host);

    if (host_n == 0 || host_n > 253) {
        return "the host name must be 1 to 253 bytes long";
    }
    if (f->headers.n_bytes + f->target.n > FETCH_SEND_HEAD_MAX) {
        return "the request headers are too large";
    }
    for (size_t i = 0; i < f->headers.n; i++) {
        if (!header_name_ok(f->headers.v[i].name) || !header_value_ok(f->headers.v[i].value)) {
            return "a request header contains invalid characters";
        }
    }
    for (size_t i = 0; i < f->target.n; i++) {
        if ((unsigned char)f->target.p[i] <= ' ' || f->target.p[i] == 0x7f) {
            return "the request target contains invalid characters";
        }
    }
    return NULL;
}

static void fetch_init(struct fetch *f, struct upstream *u, const struct fetch_timeouts *t)
{
    f->upstream = u;
    list_init(&f->link);
    chunkq_init(&f->body);
    chunkq_init(&f->resend);
    buf_init(&f->held, HELD_MAX);
    f->timeouts = (struct fetch_timeouts){fetch_or(t->connect_ms, CONNECT_MS),
                                          fetch_or(t->first_byte_ms, FIRST_BYTE_MS),
                                          fetch_or(t->idle_ms, IDLE_MS), t->total_ms};
    timer_init(&f->stage_timer, u->loop, fetch_on_stage_late);
    timer_init(&f->total_timer, u->loop, fetch_on_total_late);
    loop_task_init(&f->fail_task, fetch_on_fail_task);
    loop_task_init(&f->deliver_task, fetch_on_deliver);
}

struct fetch *fetch_start(struct upstream *u, const struct fetch_request *r,
                          const struct fetch_ops *ops, void *owner)
{
    struct arena arena;
    struct fetch *f;
    const char *refused;

    arena_init(&arena, loop_arena_pool(u->loop));
    f = arena_zalloc(&arena, sizeof *f);
    f->arena = arena;
    fetch_init(f, u, &r->timeouts);
    f->was_resent = r->at_most_once; /* This uses up the resend after a keep-alive race. */
    f->is_counted = r->is_counted;
    f->ops = ops;
    f->owner = owner;
    f->method = arena_slice(&f->arena, r->method);
    f->target = arena_slice(&f->arena, r->target);
    headers_init(&f->headers, &f->arena);
    headers_copy(&f->headers, r->headers);
    f->has_body = r->body != NULL;
    if (r->body != NULL) {
        f->body_n = r->body->n_bytes;
        chunkq_move(&f->body, r->body);
        chunkq_share(&f->resend, &f->body);
    }
    timer_start(&f->stage_timer, f->timeouts.connect_ms);
    if (f->timeouts.total_ms > 0) {
        timer_start(&f->total_timer, f->timeouts.total_ms);
    }
    refused = fetch_refuses(f, &r->origin);
    f->pool = pool_get(u, &r->origin);
    f->pool->n_fetches++;
    if (refused != NULL) {
        fetch_failed(f, Q_EINVAL, refused);
    } else {
        pool_submit(f->pool, f);
    }
    return f;
}

void fetch_begin(struct fetch *f, struct conn *c)
{
    f->conn = c;
    f->stage = FETCH_SENT;
    f->sent_us = loop_now_us(f->upstream->loop);
    if (f->ops->on_sent != NULL) {
        f->ops->on_sent(f);
    }
    (void)slice_copy_str(slice_str(stream_peer_addr(c->stream)), f->addr, sizeof f->addr);
    timer_start(&f->stage_timer, f->timeouts.first_byte_ms);
    if (f->paused) {
        c->ops->pause(c, f, true);
    }
}

/* The idle timer rests while nobody wants to read. */
static void fetch_watch_idle(struct fetch *f)
{
    if (f->stage != FETCH_STREAMING || f->done) {
        return;
    }
    if (f->paused || f->memory.is_waiting) {
        timer_stop(&f->stage_timer);
    } else {
        timer_start(&f->stage_timer, f->timeouts.idle_ms);
    }
}

void fetch_head(struct fetch *f, int status, const struct headers *h)
{
    if (f->done) {
        return;
    }
    f->stage = FETCH_STREAMING;
    chunkq_consume(&f->resend, f->resend.n_bytes);
    fetch_watch_idle(f);
    f->in_callback = true;
    f->ops->on_head(f, status, h);
    f->in_callback = false; /* A cancel in it takes effect when the parser has returned. */
    fetch_memory_count(f);
}

void fetch_body(struct fetch *f, struct block *block, const char *p, size_t n)
{
    if (f->done) {
        return;
    }
    fetch_watch_idle(f);
    if (f->paused || f->held.n > 0) {
        buf_add(&f->held, p, n);
        if (f->held.full) {
            fetch_failed(f, Q_ETOOBIG, "the response body overflowed the receive buffer");
        }
        fetch_memory_count(f);
        return;
    }
    fetch_deliver(f, block, p, n);
}

void fetch_complete(struct fetch *f)
{
    if (f->done) {
        return; /* Canceled in a callback: its task ends it. */
    }
    f->done = true;
    timer_stop(&f->stage_timer);
    fetch_detach(f);
    if (f->paused || f->held.n > 0) {
        f->after = FETCH_AFTER_END;
        return;
    }
    timer_stop(&f->total_timer);
    f->ops->on_end(f);
    fetch_free(f);
}

void fetch_pause(struct fetch *f)
{
    f->paused = true;
    if (f->conn != NULL) {
        f->conn->ops->pause(f->conn, f, true);
    }
    fetch_watch_idle(f);
}

bool fetch_has_ended(const struct fetch *f)
{
    return f->after != FETCH_AFTER_NOTHING;
}

bool fetch_is_incomplete(const struct fetch *f)
{
    return f->stage == FETCH_CONNECTING ||
           (f->stage == FETCH_SENT && f->conn != NULL && f->conn->ops->is_sending(f->conn, f));
}

void fetch_forget_body(struct fetch *f)
{
    f->has_forgotten_body = true;
    chunkq_consume(&f->resend, f->resend.n_bytes);
}

void fetch_resume(struct fetch *f)
{
    f->paused = false;
    if (f->conn != NULL) {
        f->conn->ops->pause(f->conn, f, f->memory.is_waiting);
    }
    fetch_watch_idle(f);
    if (f->held.n > 0 || f->after != FETCH_AFTER_NOTHING) {
        loop_at_turn_end(f->upstream->loop, &f->deliver_task);
    }
}

void fetch_set_waiting(struct fetch *f, bool is_waiting)
{
    const size_t owed = f->memory.owed_bytes;

    if (is_waiting == f->memory.is_waiting || f->done) {
        return;
    }
    f->memory.is_waiting = is_waiting;
    f->memory.owed_bytes = 0;
    f->conn->ops->pause(f->conn, f, is_waiting || f->paused);
    fetch_give_back(f, owed);
    fetch_watch_idle(f);
}

static void fetch_on_cancel_task(struct loop_task *t)
{
    struct fetch *f = CONTAINER_OF(t, struct fetch, fail_task);

    fetch_detach(f);
    fetch_free(f);
}

void fetch_cancel(struct fetch *f)
{
    f->canceled = true;
    f->done = true;
    timer_stop(&f->stage_timer);
    timer_stop(&f->total_timer);
    if (f->in_callback) { /* The parser still holds its arena. */
        if (f->memory.bytes > 0) {
            fetch_memory_set(f, 0);
        }
        loop_task_cancel(&f->fail_task);
        f->fail_task.run = fetch_on_cancel_task;
        loop_at_turn_end(f->upstream->loop, &f->fail_task);
        return;
    }
    fetch_detach(f);
    fetch_free(f);
}

void *fetch_owner(struct fetch *f)
{
    return f->owner;
}

uint64_t fetch_sent_us(const struct fetch *f)
{
    return f->sent_us;
}

const char *fetch_addr(const struct fetch *f)
{
    return f->addr;
}

#include "node/telemetry/export/exporter.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

#include "base/backoff.h"
#include "base/check.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "base/text/split.h"
#include "base/text/textfile.h"
#include "node/telemetry/formats/export.h"
#include "node/telemetry/formats/otlp.h"

#define EXPORT_WAITING_BYTES (16u << 20) /* Rows beyond this are dropped. */
#define EXPORT_BODY_BYTES    (1u << 20)
#define EXPORT_GATHER_MS     1000
#define EXPORT_AGAIN_MS_MAX  60000
#define EXPORT_WAIT_MS_MAX   600000 /* The longest Retry-After that is honored. */
#define EXPORT_HEADERS_BYTES 65536

struct exporter {
    struct export_cfg cfg;
    struct arena arena;
    struct url url;
    struct headers headers;
    struct slice node;
    struct mailbox *raft;
    struct poster *poster; /* NULL before the start and after the stop. */
    struct mailbox *worker;
    _Atomic uint64_t waiting_bytes;
    struct buf rows;
    struct timer timer;
    bool posting;
    size_t n_in_flight, in_flight_bytes;
    uint64_t failures; /* In a row. */
    bool json, traces;
    struct url metrics_url;
    uint64_t interval_ms; /* 0 if no metrics are sent. */
    struct timer metrics_timer;
    pthread_mutex_t lock; /* Protects @metrics, which the store's thread updates. */
    struct export_metrics metrics;
};
struct export_letter {
    struct letter letter;
    struct exporter *exporter;
    struct buf rows;
};

static void export_later(struct exporter *e, uint64_t ms)
{
    if (e->poster != NULL && !e->posting && e->rows.n > 0 && !timer_is_running(&e->timer)) {
        timer_start(&e->timer, ms);
    }
}

static void export_take(struct exporter *e, size_t bytes)
{
    buf_consume(&e->rows, bytes);
    atomic_fetch_sub(&e->waiting_bytes, bytes);
}

/* Other errors are permanent, so their batch is dropped. */
static bool export_tries_again(int status)
{
    return status == 0 || status == 429 || status == 502 || status == 503 || status == 504;
}

/* Frees @json. */
static void export_post(struct exporter *e, const struct url *to, struct buf *json,
                        void (*done)(struct post *p))
{
    struct post *p = post_new(e->poster, done, e);
    struct buf proto;
    bool encoded;

    buf_init(&proto, json->cap);
    encoded = !e->json && otlp_encode(buf_slice(json), &proto, NULL) == 0;
    p->url = *to;
    p->keeps = true;
    p->allow_private = true; /* The operator has configured the address. */
    p->body = arena_slice(&p->arena, buf_slice(encoded ? &proto : json));
    buf_deinit(&proto);
    buf_deinit(json);
    headers_add_str(&p->headers, "content-type",
                    encoded ? "application/x-protobuf" : "application/json");
    for (size_t i = 0; i < e->headers.n; i++) {
        headers_add(&p->headers, e->headers.v[i].name, e->headers.v[i].value);
    }
    post_send(p, e->worker);
}

/* OTLP forbids sending the spans of a partial success again. */
static void export_count(struct exporter *e, const struct post *p, bool good)
{
    uint64_t rejected = good ? export_rejected(buf_slice(&p->answer)) : e->n_in_flight;

    rejected = rejected < e->n_in_flight ? rejected : e->n_in_flight;
    metric_add(METRIC_traces_sent_total, (int64_t)(e->n_in_flight - rejected));
    metric_add(METRIC_traces_dropped_total, (int64_t)rejected);
    if (good && rejected > 0) {
        LOG_WARN("the tracing backend rejected some spans", LOG_U64("spans", rejected));
    }
}

static void export_posted(struct post *p)
{
    static const struct backoff backoff = {EXPORT_GATHER_MS, EXPORT_AGAIN_MS_MAX,
                                           BACKOFF_JITTER_PERCENT};
    struct exporter *e = p->owner;
    bool good = p->status >= 200 && p->status < 300;
    uint64_t wait_ms =
        p->retry_after_ms < EXPORT_WAIT_MS_MAX ? p->retry_after_ms : EXPORT_WAIT_MS_MAX;
    uint64_t again_ms;

    e->posting = false;
    if (good || !export_tries_again(p->status)) {
        export_take(e, e->in_flight_bytes);
        export_count(e, p, good);
        wait_ms = 0;
    }
    e->failures = good ? 0 : e->failures + 1;
    again_ms = good ? EXPORT_GATHER_MS : backoff_ms(&backoff, e->failures, NULL);
    wait_ms = wait_ms > again_ms ? wait_ms : again_ms;
    if (!good) {
        LOG_WARN("the tracing backend did not take spans", LOG_I64("status", p->status),
                 LOG_STR("why", p->why), LOG_U64("again_in_ms", wait_ms));
    }
    post_free(p);
    export_later(e, good && e->rows.n > e->in_flight_bytes / 2 ? 0 : wait_ms);
}

static void export_on_timer(struct timer *t)
{
    struct exporter *e = CONTAINER_OF(t, struct exporter, timer);
    struct buf body;
    size_t n = 0, bytes;

    buf_init(&body, EXPORT_BODY_BYTES + 2 * ROW_BYTES_MAX * 6);
    bytes = export_write(&e->cfg, buf_slice(&e->rows), e->node, EXPORT_BODY_BYTES, &body, &n);
    if (n == 0 || body.full) {
        metric_add(METRIC_traces_dropped_total, (int64_t)n);
        export_take(e, bytes);
        export_later(e, EXPORT_GATHER_MS);
        buf_deinit(&body);
        return;
    }
    e->posting = true;
    e->n_in_flight = n;
    e->in_flight_bytes = bytes;
    export_post(e, &e->url, &body, export_posted);
}

/* --- metrics: they are cumulative, so a lost request needs no retry --- */

static uint64_t export_now_us(void)
{
    return (uint64_t)clock_wall_ms(clock_system()) * 1000;
}

static void export_metrics_later(struct exporter *e)
{
    if (e->poster != NULL && e->interval_ms > 0) {
        timer_start(&e->metrics_timer, e->interval_ms);
    }
}

static void export_metrics_posted(struct post *p)
{
    if (p->status / 100 != 2) {
        LOG_WARN("the backend did not take metrics", LOG_I64("status", p->status),
                 LOG_STR("why", p->why));
    }
    export_metrics_later(p->owner);
    post_free(p);
}

static void export_on_interval(struct timer *t)
{
    struct exporter *e = CONTAINER_OF(t, struct exporter, metrics_timer);
    struct buf body;

    buf_init(&body, EXPORT_WAITING_BYTES);
    (void)pthread_mutex_lock(&e->lock);
    export_metrics_write(&e->metrics, e->node, export_now_us(), &body);
    (void)pthread_mutex_unlock(&e->lock);
    export_post(e, &e->metrics_url, &body, export_metrics_posted);
}

/* --- incoming rows --- */

static void export_on_rows(struct letter *l)
{
    struct export_letter *m = CONTAINER_OF(l, struct export_letter, letter);
    struct exporter *e = m->exporter;

    buf_add_slice(&e->rows, buf_slice(&m->rows));
    buf_deinit(&m->rows);
    mem_free(m);
    export_later(e, EXPORT_GATHER_MS);
}

void exporter_add_rows(void *arg, struct slice rows)
{
    struct exporter *e = arg;
    struct export_letter *m = mem_zalloc(sizeof *m);
    struct slice bytes;
    struct row r;

    buf_init(&m->rows, 2 * EXPORT_WAITING_BYTES);
    (void)pthread_mutex_lock(&e->lock);
    while (row_next(&rows, &bytes) == 1 && row_read(bytes, &r) == 0) {
        if (e->interval_ms > 0 && r.kind == ROW_REQUEST) {
            export_metrics_add(&e->metrics, &r);
        }
        if (!e->traces || !export_wants(&e->cfg, &r)) {
            continue;
        }
        if (atomic_load(&e->waiting_bytes) + m->rows.n > EXPORT_WAITING_BYTES) {
            metric_inc(METRIC_traces_dropped_total);
        } else {
            if (e->cfg.names != EXPORT_OPENINFERENCE && e->cfg.names != EXPORT_LANGFUSE) {
                row_drop_content(&r);
            }
            r.flags &= ~(uint64_t)ROW_LONG; /* Backends refuse large batches. */
            row_add(&m->rows, &r);
        }
    }
    (void)pthread_mutex_unlock(&e->lock);
    atomic_fetch_add(&e->waiting_bytes, m->rows.n);
    m->letter.deliver = export_on_rows;
    m->exporter = e;
    mailbox_send(e->raft, &m->letter);
}

/* --- start and stop --- */

/* The file has one header on each line, so that secrets stay out of the configuration. */
static int export_read_headers(struct exporter *e, const char *file, struct errmsg *err)
{
    char text[EXPORT_HEADERS_BYTES];
    struct slice rest;

    if (textfile_read(file, text, sizeof text, &rest) != 0) {
        errmsg_set(err, "traces.headers_file: %s cannot be read, or is too long", file);
        return Q_EIO;
    }
    while (rest.n > 0) {
        struct slice line = slice_trim(split_next(&rest, '\n')), name;
        if (line.n == 0) {
            continue;
        }
        if (scan_token(&line, ':', 200, &name) != 0 || !header_name_ok(name) ||
            !header_value_ok(slice_trim(line))) {
            errmsg_set(err, "traces.headers_file: %s: expected lines such as \"name: value\"",
                       file);
            mem_wipe(text, sizeof text);
            return Q_EINVAL;
        }
        headers_add(&e->headers, name, slice_trim(line));
    }
    mem_wipe(text, sizeof text);
    return 0;
}

static int export_read_url(const char *field, const char *text, struct url *ret, struct errmsg *err)
{
    int rv = text != NULL ? url_parse(slice_str(text), ret, err) : 0;

    if (rv != 0) {
        errmsg_wrap(err, "%s", field);
    }
    return rv;
}

int exporter_new(const struct config *cfg, struct loop *raft, struct mailbox *raft_mailbox,
                 struct exporter **ret, struct errmsg *err)
{
    struct exporter *e;
    int rv;

    *ret = NULL;
    if (cfg->traces_url == NULL && cfg->traces_metrics_url == NULL) {
        return 0;
    }
    e = mem_zalloc(sizeof *e);
    arena_init(&e->arena, NULL);
    headers_init(&e->headers, &e->arena);
    buf_init(&e->rows, 2 * EXPORT_WAITING_BYTES);
    timer_init(&e->timer, raft, export_on_timer);
    e->cfg = (struct export_cfg){.percent = (uint64_t)cfg->traces_percent,
                                 .slow_us = cfg->traces_slow_ms * 1000,
                                 .cost_pusd = (uint64_t)cfg->traces_cost_pusd,
                                 .names = (enum export_names)cfg->traces_names};
    e->json = cfg->traces_json != 0;
    e->traces = cfg->traces_url != NULL;
    e->interval_ms = cfg->traces_metrics_url != NULL ? cfg->traces_interval_ms : 0;
    timer_init(&e->metrics_timer, raft, export_on_interval);
    (void)pthread_mutex_init(&e->lock, NULL);
    export_metrics_init(&e->metrics, export_now_us());
    e->node = slice_str(cfg->name);
    e->raft = raft_mailbox;
    rv = export_read_url("traces.export", cfg->traces_url, &e->url, err);
    rv = rv != 0 ? rv
                 : export_read_url("traces.metrics", cfg->traces_metrics_url, &e->metrics_url, err);
    if (rv == 0 && cfg->traces_headers_file != NULL) {
        rv = export_read_headers(e, cfg->traces_headers_file, err);
    }
    if (rv != 0) {
        exporter_free(e);
        return rv;
    }
    *ret = e;
    return 0;
}

void exporter_start(struct exporter *e, struct poster *poster, struct mailbox *worker)
{
    e->poster = poster;
    e->worker = worker;
    export_metrics_later(e);
    export_later(e, EXPORT_GATHER_MS);
}

void exporter_stop(struct exporter *e)
{
    if (e != NULL) {
        e->poster = NULL;
        timer_stop(&e->timer);
        timer_stop(&e->metrics_timer);
    }
}

void exporter_free(struct exporter *e)
{
    if (e != NULL) {
        buf_deinit(&e->rows);
        export_metrics_deinit(&e->metrics);
        (void)pthread_mutex_destroy(&e->lock);
        arena_deinit(&e->arena);
        mem_free(e);
    }
}

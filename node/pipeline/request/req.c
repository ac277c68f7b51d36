/* The driver of the pipeline, and a request's beginning and end. */
#include "node/pipeline/request/req.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "base/sm.h"
#include "node/pipeline/request/attempt.h"
#include "node/pipeline/request/outside.h"
#include "node/policy/guardrails/rules.h"

#define REQ_ID_CHARS   20
#define COUNT_MESSAGES "/v1/messages/count_tokens"

void req_resume(struct req *r, enum step_next next)
{
    ASSERT(!r->running); /* A step never re-enters the driver. */
    r->running = true;
    while (next < STEP_WAIT) {
        if (next == STEP_ON) {
            do {
                r->step++;
            } while (r->usual && r->step->seldom);
        } else if (next != STEP_AGAIN) {
            r->step = &req_step_close;
        }
        trace_event("req", r->step->name, NULL);
        next = r->step->run != NULL ? r->step->run(r) : STEP_ON;
    }
    r->running = false;

    if (next == STEP_DONE) {
        req_finish(r); /* r is freed. */
    } else if (r->facts != NULL && r->step != &req_step_close) {
        req_life_start(r); /* Whatever it waits for. */
    }
}

enum step_next req_fail(struct req *r, int http, const char *code, const char *fmt, ...)
{
    char text[512];
    va_list ap;

    ASSERT(r->error.http == 0); /* A request fails once: close has no way to fail. */
    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    r->error =
        (struct req_error){.http = http, .code = code, .retry_after_s = -1, .should_retry = -1};
    r->error.message = arena_strdup(r->arena, slice_str(text));
    return STEP_REFUSED;
}

enum step_next req_answer(struct req *r, int status, struct headers *h, struct chunkq *body)
{
    ASSERT(!r->answered);
    r->answered = true;
    r->record->status = status;
    if (!r->opened) {
        req_common_headers(r, h);
        exchange_respond(r->exchange, status, h, (int64_t)body->n_bytes);
    }
    (void)exchange_send(r->exchange, body);
    exchange_end(r->exchange, NULL);
    return STEP_ANSWERED;
}

enum step_next req_answer_json(struct req *r, int status, struct headers *h, struct buf *json)
{
    struct chunkq body;

    headers_add_static(h, SLICE("content-type"), SLICE("application/json"));
    chunkq_init(&body);
    chunkq_add_copy(&body, json->p, json->n);
    buf_deinit(json);
    (void)req_answer(r, status, h, &body);
    chunkq_deinit(&body);
    return STEP_ANSWERED;
}

/* Nobody needs any more what the step waits for. */
static void req_leave(struct req *r)
{
    if (r->step->leave != NULL) {
        r->step->leave(r);
    }
}

void req_fail_now(struct req *r, const struct req_error *e)
{
    ASSERT(r->error.http == 0);
    req_leave(r);
    r->error = *e;
    req_resume(r, STEP_REFUSED);
}

/* --- the exchange's side --- */

/* Something of the body is new: only one step asks. */
static void req_on_news(struct req *r)
{
    if (r->step->run == req_admit || (r->tells && r->keeps == NULL && r->waits == NULL)) {
        req_resume(r, STEP_AGAIN);
    }
}

static void req_on_body(struct exchange *e, struct block *block, const char *p, size_t n)
{
    struct req *r = exchange_owner(e);
    struct req_error full;

    if (r->body_bad || r->body_done) {
        return; /* Answered already: the rest is read and dropped. */
    }
    chunkq_add(&r->body, block, p, n);
    if (!req_memory_take(r, r->body.n_bytes, &full)) {
        r->body_bad = true;
        req_fail_now(r, &full);
        return;
    }
    if (r->scan != NULL && r->pass == NULL && chat_scan_feed(r->scan, p, n) != 0) {
        r->body_bad = true;
        req_on_news(r); /* admit says what is wrong. */
    }
}

static void req_on_request_end(struct exchange *e)
{
    struct req *r = exchange_owner(e);

    if (!r->body_bad && !r->body_done) {
        r->body_done = true;
        req_on_news(r);
    }
}

static void req_on_body_too_large(struct exchange *e)
{
    struct req *r = exchange_owner(e);

    if (!r->body_bad && !r->body_done) {
        r->body_bad = true;
        r->body_too_large = true;
        req_on_news(r);
    }
}

static void req_on_writable(struct exchange *e)
{
    struct req *r = exchange_owner(e);

    if (r->attempt != NULL) {
        attempt_writable(r->attempt);
    }
}

/* The response is complete, or the client has left. */
static void req_on_close(struct exchange *e, int status)
{
    struct req *r = exchange_owner(e);

    if (status != 0) {
        r->record->client_left = true;
        metric_inc(METRIC_client_aborted_total);
    }
    req_leave(r);
    r->exchange = NULL;
    r->step = &req_step_close;
    req_resume(r, STEP_AGAIN);
}

/* The client's own deadline. An attempt goes on without the request: what it costs gets known. */
static void req_on_deadline(struct timer *t)
{
    static const char message[] = "The time that x-quorate-timeout-ms gives is over.";
    struct req *r = CONTAINER_OF(t, struct req, deadline);
    struct req_error e = {.http = 504,
                          .code = "deadline_exceeded",
                          .message = message,
                          .retry_after_s = -1,
                          .should_retry = -1};
    struct attempt *a = r->attempt;

    if (r->step->run == req_auth) {
        req_resume(r, STEP_AGAIN); /* The node has not joined in time. */
        return;
    }
    if (r->error.http != 0 || (r->answered && a == NULL)) {
        return; /* The answer is on its way. */
    }
    if (a != NULL && r->answered) {
        attempt_break(a, e.http, e.code, message);
        req_leave(r);
        return;
    }
    r->body_bad = true;
    req_fail_now(r, &e);
}

static const struct exchange_ops req_exchange_ops = {
    .on_body = req_on_body,
    .on_request_end = req_on_request_end,
    .on_body_too_large = req_on_body_too_large,
    .on_writable = req_on_writable,
    .on_close = req_on_close,
};

static void req_id_make(struct req *r)
{
    memcpy(r->id, "req_", 4);
    base62_rng(&r->worker->rng, r->id + 4, REQ_ID_CHARS);
}

static bool req_dialect_of(struct slice path, enum dialect *ret)
{
    enum gemini_method method;
    enum openai_call call;
    struct slice model;

    if (slice_eq(path, SLICE("/v1/messages")) || slice_eq(path, SLICE(COUNT_MESSAGES))) {
        *ret = DIALECT_ANTHROPIC;
        return true;
    }
    if (req_openai_path(path, &call, &model)) {
        *ret =
            call == OPENAI_RESPONSES || call == OPENAI_COUNT ? DIALECT_RESPONSES : DIALECT_OPENAI;
        return true;
    }
    if (req_gemini_path(path, &model, &method)) {
        *ret = DIALECT_GEMINI;
        return true;
    }
    *ret = DIALECT_OPENAI;
    return req_prompt_path(path);
}

/* What a path or a server answers to; also how haproxy asks by default whether one lives. */
static void req_options(struct exchange *e, struct slice path)
{
    enum dialect d;
    struct headers h;

    headers_init(&h, exchange_arena(e));
    headers_add_static(&h, SLICE("allow"),
                       req_dialect_of(path, &d) ? SLICE("POST, OPTIONS")
                                                : SLICE("GET, HEAD, OPTIONS"));
    exchange_reply(e, 204, NULL, SLICE(""), &h);
}

/* What /readyz answers. `?quorum=1` is for load balancers that are to leave a node which cannot
 * reach the others; it serves, but under budgets only what it has credit for. */
static struct slice req_readiness(const struct req_worker *w, struct slice query, bool *ret_ready)
{
    bool needs_leader = slice_eq(query, SLICE("quorum=1"));
    bool joined = gov_ready(w->gov), cut_off = needs_leader && !gov_has_leader(w->gov);

    *ret_ready = joined && !w->leaving && !cut_off;
    return w->leaving ? SLICE("{\"status\":\"draining\"}\n")
           : !joined  ? SLICE("{\"status\":\"joining\"}\n")
           : cut_off  ? SLICE("{\"status\":\"no leader\"}\n")
                      : SLICE("{\"status\":\"ready\"}\n");
}

static void req_health(struct exchange *e, struct req_worker *w, struct slice path)
{
    struct slice method = exchange_request(e)->method;
    bool ready;
    struct slice status = req_readiness(w, exchange_request(e)->query, &ready);

    if (!slice_eq(method, SLICE("GET")) && !slice_eq(method, SLICE("HEAD"))) {
        struct headers h;
        headers_init(&h, exchange_arena(e));
        headers_add_static(&h, SLICE("allow"), SLICE("GET, HEAD, OPTIONS"));
        exchange_reply(e, 405, "application/json", SLICE("{\"status\":\"use GET\"}\n"), &h);
    } else if (slice_eq(path, SLICE("/healthz"))) {
        exchange_reply(e, 200, "application/json", SLICE("{\"status\":\"ok\"}\n"), NULL);
    } else {
        exchange_reply(e, ready ? 200 : 503, "application/json", status, NULL);
    }
}

/* @allowed: "GET, DELETE" */
static enum step_next req_first_method(struct req *r, struct slice method, struct slice path,
                                       const char *allowed)
{
    struct slice rest = slice_str(allowed);

    while (rest.n > 0) {
        size_t n = slice_find(rest, ',');
        if (slice_eq(slice_trim(slice_of(rest.p, n)), method)) {
            return STEP_AGAIN;
        }
        rest = n < rest.n ? slice_of(rest.p + n + 1, rest.n - n - 1) : SLICE("");
    }
    (void)req_fail(r, 405, "invalid_request", "Use %s for %.*s.", allowed, SLICE_FMT(path));
    r->error.allow = allowed;
    return STEP_REFUSED;
}

/* Nearly all requests: nothing else need be looked at to know what they are. */
static bool req_is_usual(struct slice method, struct slice path, enum dialect *ret)
{
    bool openai = slice_eq(path, SLICE("/v1/chat/completions"));

    if ((!openai && !slice_eq(path, SLICE("/v1/messages"))) || !slice_eq(method, SLICE("POST"))) {
        return false;
    }
    *ret = openai ? DIALECT_OPENAI : DIALECT_ANTHROPIC;
    return true;
}

/* Which path needs which method. */
static enum step_next req_first_step(struct req *r, struct slice method, struct slice path)
{
    bool reads = req_is_models(path) || req_is_quota(path);
    const char *kept = r->dialect == DIALECT_OPENAI ? req_files_methods(path) : NULL;
    enum dialect speaks = r->dialect;

    if (kept != NULL) {
        return req_first_method(r, method, path, kept);
    }
    if (req_is_told(method, path)) {
        r->tells = true;
        return STEP_AGAIN;
    }
    r->tells = !reads && req_is_spans(path);
    if (!reads && !r->tells && !req_dialect_of(path, &r->dialect)) {
        if (req_native(r, method, path)) {
            return STEP_AGAIN;
        }
        r->dialect = speaks;
        return req_fail(r, 404, "invalid_request", "There is nothing at %.*s.", SLICE_FMT(path));
    }
    r->counts = slice_eq(path, SLICE(COUNT_MESSAGES));
    r->prompts = !reads && req_prompt_path(path);
    if (((r->dialect == DIALECT_RESPONSES && slice_ends(path, SLICE("/responses"))) ||
         slice_eq(path, SLICE("/v1/realtime"))) &&
        exchange_may_talk(exchange_request(r->exchange))) {
        r->talks = true;
        return STEP_AGAIN;
    }
    if (reads ? !slice_eq(method, SLICE("GET")) && !slice_eq(method, SLICE("HEAD"))
              : !slice_eq(method, SLICE("POST"))) {
        (void)req_fail(r, 405, "invalid_request", "Use %s for %.*s.", reads ? "GET" : "POST",
                       SLICE_FMT(path));
        r->error.allow = reads ? "GET, HEAD" : "POST";
        return STEP_REFUSED;
    }
    return STEP_AGAIN;
}

void req_on_request(struct exchange *e, void *arg)
{
    struct req_worker *w = arg;
    const struct exchange_request *q = exchange_request(e);
    struct slice path;
    struct req *r;

    if (slice_eq(q->method, SLICE("OPTIONS"))) {
        req_options(e, q->path);
        return;
    }
    if (slice_eq(q->path, SLICE("/healthz")) || slice_eq(q->path, SLICE("/readyz"))) {
        req_health(e, w, q->path);
        return;
    }
    if (q->path.n == 1 && slice_eq(q->method, SLICE("HEAD"))) {
        exchange_reply(e, 200, NULL, SLICE(""), NULL); /* How coding agents ask who is there. */
        return;
    }
    if (flight_serve(e, &w->flights)) {
        return;
    }
    r = arena_zalloc(exchange_arena(e), sizeof *r);
    r->worker = w;
    r->exchange = e;
    r->arena = exchange_arena(e);
    r->usual = req_is_usual(q->method, q->path, &r->dialect);
    if (!r->usual && habit_door(q->path, r->arena, &path, &r->door_provider, &r->door_of)) {
        exchange_set_path(e, path);
        r->foreign = true;
    } else if (!r->usual && req_azure_path(q->path, r->arena, &path)) {
        exchange_set_path(e, path);
    }
    if (!r->usual) {
        r->dialect = headers_has(&q->headers, "anthropic-version") ? DIALECT_ANTHROPIC
                     : req_speaks_gemini(q)                        ? DIALECT_GEMINI
                                                                   : DIALECT_OPENAI;
    }
    r->retry_after_min_s = -1;
    chunkq_init(&r->body);
    req_id_make(r);
    r->record = arena_zalloc(r->arena, sizeof *r->record);
    memcpy(r->record->id, r->id, sizeof r->record->id);
    r->record->at_ms = loop_wall_ms(w->loop);
    timer_init(&r->deadline, w->loop, req_on_deadline);
    list_push_back(&w->open, &r->link);
    w->n_open++;
    exchange_accept(e, &req_exchange_ops, r);
    r->step = req_steps;
    req_resume(r, r->usual ? STEP_AGAIN : req_first_step(r, q->method, q->path));
}

/* Its memory is the exchange's arena, which goes when on_close has returned: so this runs inside
 * it. */
void req_finish(struct req *r)
{
    struct req_worker *w = r->worker;

    ASSERT(r->attempt == NULL);
    timer_stop(&r->deadline);
    req_life_stop(r);
    chunkq_deinit(&r->body);
    req_memory_release(r);
    if (r->scan != NULL) {
        if (w->scans[r->dialect] == NULL) {
            chat_scan_reset(r->scan);
            w->scans[r->dialect] = r->scan;
        } else {
            chat_scan_free(r->scan);
        }
    }
    view_unref(r->view);
    list_remove(&r->link);
    w->n_open--;
    req_maybe_idle(w);
}

/* --- the worker's side --- */

static void req_on_flight_over(void *arg)
{
    req_maybe_idle(arg);
}

void req_worker_init(struct req_worker *w, struct loop *l, struct gov_worker *gov,
                     struct upstream *u, uint64_t body_bytes_max)
{
    memset(w, 0, sizeof *w);
    w->loop = l;
    w->gov = gov;
    w->upstream = u;
    w->body_bytes_max = body_bytes_max;
    w->join_until_ms = loop_now_ms(l) + JOIN_WAIT_MS;
    w->retries_saved = REQ_RETRIES_MAX * REQ_RETRY_COSTS;
    rng_init_system(&w->rng);
    w->flights = (struct flights){
        .loop = l, .upstream = u, .gov = gov, .over = req_on_flight_over, .arg = w};
    w->key_memo = key_memo_new();
    record_ring_init(&w->records);
    records_out_init(&w->rows, l);
    list_init(&w->open);
    list_init(&w->drains);
    req_memory_init(w);
}

void req_worker_deinit(struct req_worker *w)
{
    ASSERT(w->n_open == 0);
    timer_stop(&w->trim_timer);
    for (size_t i = 0; i < DIALECT_N_; i++) {
        chat_scan_free(w->scans[i]);
        chat_answer_free(w->answers[i]);
    }
    guard_scratch_free(w->scratch);
    key_memo_free(w->key_memo);
    record_ring_deinit(&w->records);
    records_out_deinit(&w->rows);
}

void req_maybe_idle(struct req_worker *w)
{
    void (*cb)(void *arg) = w->idle_cb;

    if (w->flights.n > 0) {
        return;
    }
    if (cb != NULL && w->n_open == 0 && w->n_drains == 0 && w->n_away == 0) {
        w->idle_cb = NULL;
        records_out_flush(&w->rows);
        cb(w->idle_arg);
    }
}

void req_worker_drain(struct req_worker *w, void (*idle)(void *arg), void *arg)
{
    w->leaving = true;
    w->idle_cb = idle;
    w->idle_arg = arg;
    req_maybe_idle(w);
}

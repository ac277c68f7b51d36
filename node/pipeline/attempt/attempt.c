/* An attempt's life: reservation, the client's leaving, the end. */
#include "node/pipeline/request/attempt.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/json.h"
#include "base/log.h"
#include "base/metrics.h"
#include "node/llm/provider/cohere.h"

/* reserving -> sending -> peeking -> relaying -> done; draining once the client has left. Peeking
 * at a refusal it may send once more, with another credential. */
#define TO(s) SM_BIT(ATTEMPT_##s)
static const struct sm_state attempt_states[] = {
    [ATTEMPT_RESERVING] = {"reserving", TO(SENDING) | TO(DONE)},
    [ATTEMPT_SENDING] = {"sending", TO(PEEKING) | TO(DRAINING) | TO(DONE)},
    [ATTEMPT_PEEKING] = {"peeking", TO(SENDING) | TO(RELAYING) | TO(DRAINING) | TO(DONE)},
    [ATTEMPT_RELAYING] = {"relaying", TO(DRAINING) | TO(DONE)},
    [ATTEMPT_DRAINING] = {"draining", TO(DONE)},
    [ATTEMPT_DONE] = {"done", 0},
};

static void attempt_error_set(struct attempt *a, int http, const char *code, char *message,
                              const char *why)
{
    struct req *r = a->req;

    if (r->last.code != NULL && !r->last.useless) {
        r->said = r->last;
    }
    r->last = (struct req_error){
        .http = http, .code = code, .message = message, .retry_after_s = -1, .should_retry = -1};
    record_why(r->record, "%.*s: %s", SLICE_FMT(a->candidate.provider->name), why);
}

void attempt_error(struct attempt *a, int http, const char *code, const char *fmt, ...)
{
    char text[512];
    va_list ap;

    if (a->req == NULL) {
        return; /* Nobody is listening. */
    }
    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    attempt_error_set(a, http, code, arena_strdup(a->req->arena, slice_str(text)), text);
}

void attempt_upstream_error(struct attempt *a, int http, const char *code, const char *fmt, ...)
{
    char text[512];
    va_list ap;

    if (a->req == NULL) {
        return;
    }
    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    attempt_error_set(a, http, code,
                      arena_printf(a->req->arena, "The provider %.*s failed: %s.",
                                   SLICE_FMT(a->candidate.provider->name), text),
                      text);
}

/* --- reserving --- */

static void attempt_reserved(void *owner, struct reservation *res, const struct gov_refusal *why)
{
    struct attempt *a = owner;
    struct permit_refusal late;

    a->pending = NULL;
    if (res == NULL) { /* Clamped: once more with less. */
        attempt_resume(a, attempt_refused(a, why) ? STEP_AGAIN : STEP_REFUSED);
        return;
    }
    a->reservation = res;
    if (!permit_hold_renew(&a->permits, &late)) {
        (void)attempt_limited(a, &late);
        attempt_resume(a, STEP_REFUSED);
        return;
    }
    attempt_resume(a, STEP_ON);
}

static uint64_t attempt_park_ms(const struct attempt *a)
{
    uint64_t ms = a->clamps == 0 ? PARK_MS : PARK_MS / 5; /* It has waited already. */
    uint64_t client_ms = a->req->timeout_ms;

    return client_ms > 0 && client_ms < ms ? client_ms : ms;
}

enum step_next attempt_budgets(struct attempt *a)
{
    struct req *r = a->req;
    struct gov_reserve q = {.view = a->view,
                            .key = r->key,
                            .provider = a->candidate.provider->name,
                            .model = a->candidate.model,
                            .user = r->facts_of.user,
                            .tags = r->facts_of.tags,
                            .n_tags = r->facts_of.n_tags,
                            .park_ms = attempt_park_ms(a),
                            .cb = attempt_reserved,
                            .owner = a};

    attempt_meter_begin(a);
    q.path = r->path;
    q.bound = a->bound;
    a->reservation = gov_reserve(a->worker->gov, &q, &a->pending);
    return a->reservation != NULL ? STEP_ON : STEP_WAIT; /* attempt_reserved() */
}

void attempt_budgets_leave(struct attempt *a)
{
    gov_cancel(a->worker->gov, a->pending);
    a->pending = NULL;
}

static void attempt_drain_late(struct timer *t);

static struct attempt *attempt_new(struct req *r, struct candidate c)
{
    struct arena arena;
    struct attempt *a;

    arena_init(&arena, loop_arena_pool(r->worker->loop));
    a = arena_zalloc(&arena, sizeof *a);
    a->arena = arena;
    a->worker = r->worker;
    a->req = r;
    list_init(&a->link);
    sm_init(&a->sm, "attempt", attempt_states, ATTEMPT_RESERVING);
    a->step = attempt_steps;
    a->view = view_ref(r->view);
    a->candidate = c;
    a->candidate.model = arena_slice(&a->arena, c.model);
    a->dialect = c.dialect;
    a->provider =
        c.provider->spec.dialect == SPEC_DIALECT_SIM ? NULL : provider_by_dialect(c.dialect);
    a->stream = r->facts->stream;
    a->own_key = r->own_key;
    a->scan = r->scan;
    a->facts = r->facts;
    a->body = &r->body;
    a->long_cache = r->facts->long_cache;
    a->searches = a->dialect == DIALECT_OPENAI && r->facts->hosted_tools;
    a->hide_usage = a->dialect == DIALECT_OPENAI && a->dialect == r->dialect &&
                    !r->facts->include_usage && !r->include_cost;
    a->price = view_model_find(a->view, c.provider->name, a->candidate.model,
                               loop_wall_ms(a->worker->loop));
    if (!r->usual) {
        a->passes = r->pass != NULL;
        a->keeps = r->files != NULL && !req_files_costs(r);
        a->pass_output = a->passes ? req_pass_output(r) : 0;
        attempt_job_begin(a);
    }
    chunkq_init(&a->hold);
    chunkq_init(&a->own_body);
    chunkq_init(&a->said);
    chunkq_init(&a->late);
    frames_init(&a->frames);
    timer_init(&a->drain_timer, a->worker->loop, attempt_drain_late);
    return a;
}

static void attempt_free(struct attempt *a)
{
    struct req_worker *w = a->worker;
    struct arena arena = a->arena;

    ASSERT(a->reservation == NULL);
    ASSERT(a->pending == NULL);
    for (const struct attempt_step *s = attempt_steps; s->name != NULL; s++) {
        if (s->end != NULL) {
            s->end(a);
        }
    }
    sm_move(&a->sm, ATTEMPT_DONE);
    if (!list_empty(&a->link)) {
        list_remove(&a->link);
        w->n_drains--;
    }
    timer_stop(&a->drain_timer);
    timer_stop(&a->sim_timer);
    sim_free(a->sim);
    chunkq_deinit(&a->hold);
    if (a->passes) {
        buf_deinit(&a->tail);
        if (a->turn != NULL) {
            realtime_attempt_end(a);
        }
    }
    if (a->framed && a->job != NULL) {
        attempt_job_end(a);
    }
    if (a->framed && a->cohere != NULL) {
        cohere_deinit(a->cohere);
    }
    if (a->answer != NULL) {
        chat_answer_over(a->answer);
        if (w->answers[a->dialect] == NULL) {
            w->answers[a->dialect] = a->answer;
        } else {
            chat_answer_free(a->answer);
        }
    }
    view_unref(a->view);
    arena_deinit(&arena); /* a is gone. */
    req_maybe_idle(w);
}

/* Only the operator can help: the client is not sent away to come back, and he is told. */
static void attempt_too_many(struct attempt *a, const char *what, int max)
{
    struct req_worker *w = a->worker;
    uint64_t now_us = loop_now_us(w->loop);

    attempt_error(a, 400, "invalid_request",
                  "More than %d %s match this request, which is more than can be held at once. The "
                  "gateway's operator must merge some, or make their matches narrower.",
                  max, what);
    a->req->last.should_retry = 0;
    a->req->last.elsewhere = true; /* Some may be of this provider or model only. */
    if (w->too_many_us == 0 || now_us - w->too_many_us > REQ_TOO_MANY_LOG_US) {
        w->too_many_us = now_us;
        LOG_ERROR("requests are refused: too many budgets or rate limits match them; merge some, "
                  "or make their matches narrower",
                  LOG_STR("what", what), LOG_I64("at_most", max), LOG_SLICE("key", a->req->key->id),
                  LOG_SLICE("provider", a->candidate.provider->name),
                  LOG_SLICE("model", a->candidate.model));
    }
}

enum step_next attempt_match(struct attempt *a)
{
    struct req *r = a->req;
    bool whole = view_path_find(r->view, r->key, &r->facts_of, a->candidate.provider->name,
                                a->candidate.model, &r->path);

    if (!whole) {
        attempt_too_many(a, "budgets", PATH_BUDGETS_MAX);
        return STEP_REFUSED;
    }
    whole = view_permits_find(r->view, r->key, &r->facts_of, a->candidate.provider->name,
                              a->candidate.model, &r->limits);
    if (!whole) {
        attempt_too_many(a, "rates of limits", PERMIT_PATH_MAX);
    }
    if (r->own_key) {
        req_byok_scope(r);
    }
    a->hard_bounds = r->path.hard_bounds;
    return whole ? STEP_ON : STEP_REFUSED;
}

enum step_next attempt_measure(struct attempt *a)
{
    return (a->req->job != JOB_NONE ? attempt_job_bound(a) : attempt_bound(a)) ? STEP_ON
                                                                               : STEP_REFUSED;
}

/* --- its steps --- */

static enum step_next attempt_walk(struct attempt *a, enum step_next next)
{
    while (next <= STEP_AGAIN) {
        a->step += next == STEP_ON;
        next = a->step->run != NULL ? a->step->run(a) : STEP_ON;
    }
    if (next != STEP_WAIT && a->reservation != NULL) { /* It is not sent. */
        attempt_settle(a, CHARGE_NOTHING, next == STEP_REFUSED);
    }
    return next;
}

void attempt_resume(struct attempt *a, enum step_next next)
{
    switch (attempt_walk(a, next)) {
    case STEP_REFUSED:
        attempt_finish(a, a->req->last.elsewhere ? ATTEMPT_FAILED : ATTEMPT_REFUSED);
        break;
    case STEP_ANSWERED:
        attempt_finish(a, ATTEMPT_OK);
        break;
    case STEP_WAIT:
        break;
    case STEP_ON:
    case STEP_AGAIN:
    case STEP_DONE:
        UNREACHABLE();
    }
}

enum step_next attempt_start(struct req *r, struct candidate c)
{
    struct attempt *a = attempt_new(r, c);
    enum step_next next;

    if (r->attempts++ == 0) {
        r->record->chosen = c.why;
    } else {
        record_retry(r->record, r->arena, r->last.code, loop_wall_ms(r->worker->loop));
        record_why(r->record, "Then %.*s/%.*s (%s).", SLICE_FMT(c.provider->name),
                   SLICE_FMT(c.model), c.why);
    }
    (void)slice_copy_str(c.provider->name, r->record->provider, sizeof r->record->provider);
    (void)slice_copy_str(a->candidate.model, r->record->model, sizeof r->record->model);
    r->attempt = a;
    timer_init(&a->sim_timer, a->worker->loop, NULL);
    next = attempt_walk(a, STEP_AGAIN);
    if (next != STEP_WAIT) {
        r->attempt = NULL;
        attempt_free(a);
    }
    return next;
}

void attempt_finish(struct attempt *a, enum attempt_end end)
{
    struct req *r = a->req;

    if (r != NULL && (a->sm.state == ATTEMPT_RESERVING || r->last.useless)) {
        r->unasked++;
    }
    attempt_free(a);
    if (r != NULL) {
        req_attempt_ended(r, end);
    }
}

/* --- the client has left --- */

static void attempt_stop_source(struct attempt *a)
{
    if (a->fetch != NULL) {
        fetch_cancel(a->fetch);
        a->fetch = NULL;
    }
    timer_stop(&a->sim_timer);
}

/* Drained for long enough, or too many drain: the rest is charged without being seen. */
static void attempt_give_up(struct attempt *a)
{
    attempt_stop_source(a);
    attempt_settle(a, CHARGE_BOUND, false);
    attempt_finish(a, ATTEMPT_CUT);
}

static void attempt_drain_late(struct timer *t)
{
    struct attempt *a = CONTAINER_OF(t, struct attempt, drain_timer);

    if (attempt_cache_left(a)) {
        timer_start(t, DRAIN_AFTER_CLIENT_MS); /* Others read along. */
        return;
    }
    attempt_give_up(a);
}

static void attempt_drain(struct attempt *a)
{
    struct req_worker *w = a->worker;

    sm_move(&a->sm, ATTEMPT_DRAINING);
    list_push_back(&w->drains, &a->link);
    w->n_drains++;
    metric_inc(METRIC_upstream_drained_total);
    timer_start(&a->drain_timer, DRAIN_AFTER_CLIENT_MS);
    chunkq_consume(&a->hold, a->hold.n_bytes);
    if (a->paused && a->fetch != NULL) {
        a->paused = false;
        fetch_resume(a->fetch);
    } else if (a->paused) {
        a->paused = false;
        timer_start(&a->sim_timer, 1);
    }
    if (w->n_drains > DRAIN_FETCHES_MAX) {
        attempt_give_up(LIST_FIRST(&w->drains, struct attempt, link));
    }
}

void attempt_leave(struct attempt *a)
{
    bool unsent = a->delayed || (a->fetch != NULL && fetch_sent_us(a->fetch) == 0);

    if (a->sm.state == ATTEMPT_RESERVING) {
        if (a->step->leave != NULL) {
            a->step->leave(a);
        }
        if (a->reservation != NULL) {
            attempt_settle(a, CHARGE_NOTHING, false);
        }
        attempt_free(a);
        return;
    }
    if (a->outside != NULL) { /* The answer is whole: nobody will read it. */
        attempt_outside_end(a);
        (void)attempt_cache_left(a);
        a->req = NULL;
        if (a->reservation != NULL) {
            attempt_settle(a, attempt_end_charge(a), false);
        }
        attempt_free(a);
        return;
    }
    attempt_bound_late(a);
    a->req = NULL;
    if (unsent || a->keeps || a->reservation == NULL) { /* Nothing more would be learnt. */
        attempt_stop_source(a);
        attempt_settle(a, CHARGE_NOTHING, false);
        attempt_free(a);
        return;
    }
    if (attempt_cache_left(a) || (a->job != NULL && attempt_job_lasts(a)) || a->turn != NULL ||
        a->candidate.provider->spec.cancel == SPEC_CANCEL_NONE) {
        attempt_drain(a);
        return;
    }
    attempt_stop_source(a);
    attempt_settle(a, CHARGE_USAGE, false); /* Observed, unless usage was seen already. */
    attempt_free(a);
}

void attempt_writable(struct attempt *a)
{
    if (!a->paused) {
        return;
    }
    a->paused = false;
    if (a->fetch != NULL) {
        fetch_resume(a->fetch);
    } else {
        timer_start(&a->sim_timer, 1);
    }
}

void attempt_break(struct attempt *a, int http, const char *code, const char *message)
{
    const struct dialect_error e = {.http = http,
                                    .code = code,
                                    .message = message,
                                    .request_id = a->req->id,
                                    .n_events = translate_events(a->translate)};

    record_why(a->req->record, "%s", message);
    (void)slice_copy_str(slice_str(code), a->req->record->code, sizeof a->req->record->code);
    if (a->stream) {
        req_break(a->req, &e, SLICE(""));
    } else {
        exchange_abort(a->req->exchange);
    }
}

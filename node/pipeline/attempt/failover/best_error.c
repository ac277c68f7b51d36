#include "node/pipeline/attempt/failover/best_error.h"

#include <stdio.h>

#include "base/check.h"
#include "base/metrics.h"
#include "node/pipeline/request/own_token.h"

/* It lives in the request's arena. */
struct best_error {
    enum best_error_kind kind;
    const struct candidate *candidate; /* In the call's plan. */
    struct req_error error;
    int status;
    struct headers headers;
    struct slice body; /* The provider's response as the client would get it, or empty. */
};

#define BEST_BIT(kind)  (1u << BEST_ERROR_##kind)
#define BEST_REJECTIONS (BEST_BIT(CLOSED) | BEST_BIT(FEATURE) | BEST_BIT(INVALID))
#define BEST_HEALTHY    (BEST_BIT(LIMITED) | BEST_BIT(OTHER))

/* For each kind, the kinds of earlier errors that are more useful. */
static const unsigned best_error_yields_to[] = {
    [BEST_ERROR_UNUSABLE] = ~BEST_BIT(UNUSABLE),
    [BEST_ERROR_SKIPPED] = BEST_HEALTHY | BEST_REJECTIONS,
    [BEST_ERROR_LIMITED] = BEST_BIT(INVALID),
    [BEST_ERROR_ACCOUNT] = BEST_HEALTHY | BEST_REJECTIONS,
    [BEST_ERROR_CLOSED] = BEST_HEALTHY | BEST_REJECTIONS,
    [BEST_ERROR_FEATURE] = BEST_HEALTHY | BEST_BIT(FEATURE) | BEST_BIT(INVALID),
    [BEST_ERROR_INVALID] = BEST_BIT(INVALID),
    [BEST_ERROR_OTHER] = 0,
};

static struct best_error *best_error_set(struct call *call, enum best_error_kind kind,
                                         const struct req_error *e)
{
    if (call->best_error == NULL) {
        call->best_error = arena_alloc(call->req->arena, sizeof *call->best_error);
    }
    *call->best_error = (struct best_error){
        .kind = kind, .candidate = &call->plan.candidates[call->candidate_index], .error = *e};
    return call->best_error;
}

/* Returns the candidate other than @without whose pause or rate limit ends first, or NULL. */
static const struct candidate *best_error_paused(const struct call *call,
                                                 const struct candidate *without)
{
    const struct route_plan *p = &call->plan;
    const struct candidate *first = NULL;

    for (const struct candidate *c = p->candidates; c < p->candidates + p->n; c++) {
        if (c != without && (first == NULL || c->ready_us < first->ready_us) &&
            (c->standing == CANDIDATE_BLOCKED
                 ? c->block == BLOCK_PAUSE || c->block == BLOCK_PERMIT || c->block == BLOCK_CROWD
                 : c->way == HEALTH_COOLING && !c->is_tried)) {
            first = c;
        }
    }
    return first;
}

static int64_t best_error_wait_ms(const struct call *call, const struct candidate *c)
{
    return MAX(1,
               ((int64_t)c->ready_us - (int64_t)loop_now_us(call->req->worker->loop) + 999) / 1000);
}

/* A target that is blocked is not called, so its error has to be supplied. */
static void best_error_set_paused(struct call *call, const struct candidate *c)
{
    const struct req_error e = {
        .http = 429,
        .code = "upstream_rate_limited",
        .message = arena_printf(
            call->req->arena,
            "The provider %.*s %s, and no other can serve the request. Retry later.",
            SLICE_FMT(c->provider->name),
            c->is_crowded ? "has not ended hundreds of this team's calls whose clients have left"
                          : "is cooling down after a rate limit"),
        .retry_after_s = (best_error_wait_ms(call, c) + 999) / 1000,
        .should_retry = 1};

    call->retry_after_ms = best_error_wait_ms(call, c);
    best_error_set(call, BEST_ERROR_LIMITED, &e)->candidate = c;
}

static bool best_error_is_among(const struct call *call, unsigned kinds)
{
    return call->best_error != NULL && (kinds >> call->best_error->kind & 1) != 0;
}

/* After a timeout the model may have run, and a final error must not invite a retry. */
static bool best_error_is_outage(const struct attempt *a)
{
    return a != NULL && a->upstream.status >= 500 && a->upstream.verdict.may_retry &&
           !a->upstream.verdict.may_be_content;
}

bool best_error_outranks(struct call *call, enum best_error_kind kind)
{
    const struct candidate *paused = best_error_paused(call, call->schedule.current);
    const unsigned better = best_error_yields_to[kind];

    /* A time to come back is worth more than the news of an outage, if SDKs heed it. */
    if (paused != NULL && candidate_is_live(paused) && kind == BEST_ERROR_OTHER &&
        best_error_is_outage(call->attempt) &&
        best_error_wait_ms(call, paused) <= RETRY_AFTER_S_MAX * 1000) {
        best_error_set_paused(call, paused);
        return true;
    }
    if (paused != NULL && (better & BEST_BIT(LIMITED)) != 0 &&
        !best_error_is_among(call, BEST_HEALTHY | BEST_BIT(INVALID))) {
        best_error_set_paused(call, paused);
    }
    return best_error_is_among(call, better);
}

void best_error_offer(struct attempt *a, enum best_error_kind kind, const struct req_error *e,
                      struct slice body)
{
    const int status = a->upstream.status;
    struct best_error *best;
    struct headers h;

    a->call->offered_error = e->message;
    if (best_error_outranks(a->call, kind)) {
        return;
    }
    best = best_error_set(a->call, kind, e);
    if (body.n > 0 && attempt_error_for_client(a, &body)) {
        best->status = a->upstream.status;
        best->body = arena_slice(a->req->arena, body);
        headers_init(&h, &a->arena);
        provider_response_headers(&a->upstream.headers, attempt_secret(a), &h);
        if (a->own_token) {
            own_token_add_plan(a->req, &a->upstream.headers, &h);
        }
        headers_init(&best->headers, a->req->arena);
        headers_copy(&best->headers, &h);
        a->upstream.status = status;
    } else if (a->upstream.claim == VERDICT_INVALID && e->http == status) {
        best->error.code = "upstream_error"; /* Only records have codes such as upstream_403. */
    }
}

void best_error_offer_last(struct call *call, bool was_sent)
{
    const struct req_error *e = &call->last_error;
    enum best_error_kind kind = was_sent ? BEST_ERROR_OTHER : BEST_ERROR_LIMITED;

    if (e->unusable) {
        kind = BEST_ERROR_UNUSABLE;
        if (best_error_is_among(call, ~BEST_REJECTIONS)) {
            call->best_error->body.n = 0; /* Clients know this case by the gateway's own code. */
        }
    } else if (!was_sent && e->try_next && e->http != 429 && e->http != 503 && e->budget == NULL) {
        kind = BEST_ERROR_SKIPPED;
    }
    if (e->message != call->offered_error && !best_error_outranks(call, kind)) {
        (void)best_error_set(call, kind, e);
    }
}

static void best_error_forward(struct call *call, struct best_error *best)
{
    struct headers *h = &best->headers;
    struct req *r = call->req;
    struct chunkq body;

    ASSERT(!r->responded);
    r->responded = true;
    r->record->status = best->status;
    (void)snprintf(r->record->code, sizeof r->record->code, "upstream_%d", best->status);
    (void)slice_copy_str(best->candidate->provider->name, r->record->provider,
                         sizeof r->record->provider);
    (void)slice_copy_str(best->candidate->model, r->record->model, sizeof r->record->model);
    record_why(r->record, "The client got the error from %.*s.",
               SLICE_FMT(best->candidate->provider->name));
    if (r->head_sent) {
        call_abort_stream(call, NULL, best->body);
        return;
    }
    req_response_headers(r, h);
    req_cost_headers(r, h);
    headers_set(h, "content-type", SLICE("application/json"));
    chunkq_init(&body);
    chunkq_add_copy(&body, best->body.p, best->body.n);
    exchange_respond(r->exchange, best->status, h, (int64_t)body.n_bytes);
    (void)exchange_send(r->exchange, &body);
    chunkq_deinit(&body);
    exchange_end(r->exchange, NULL);
}

const struct req_error *best_error_respond(struct call *call)
{
    const struct candidate *paused = best_error_paused(call, NULL);
    struct best_error *best;
    struct req_error *e;

    if (call->best_error == NULL) { /* Nothing was tried. */
        ASSERT(paused != NULL);
        metric_inc(METRIC_pause_refused_total);
        best_error_set_paused(call, paused);
    } else if (paused != NULL && call->retry_after_min_s > 0) {
        call->retry_after_min_s =
            MIN(call->retry_after_min_s, (best_error_wait_ms(call, paused) + 999) / 1000);
    }
    best = call->best_error;
    if (best->body.n > 0) {
        best_error_forward(call, best);
        return NULL;
    }
    e = &best->error;
    /* The record repeats an earlier error, so that it ends with what the client got. */
    e->logged = e->logged && e->message == call->last_error.message;
    if (e->http == 429 && (e->try_next || best->kind == BEST_ERROR_OTHER) &&
        call->retry_after_min_s >= 0 && call->retry_after_min_s < e->retry_after_s) {
        e->retry_after_s = call->retry_after_min_s;
    }
    return e;
}

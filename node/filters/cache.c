/* The response cache filter looks up each attempt after the rate limits, which count cache hits,
 * and before the budgets, which do not.
 *
 *   hit    the stored bytes are sent again; an incomplete entry is shared as it is filled
 *   miss   similar questions and other nodes are tried, and then this attempt fills the entry */
#include "base/check.h"
#include "base/metrics.h"
#include "base/plant.h"
#include "node/filters/cache_i.h"
#include "node/filters/compat.h"
#include "node/filters/filters.h"
#include "node/filters/guardrails.h"
#include "node/pipeline/attempt/money/rating.h"

static struct cache_state *cache_state_of(const struct attempt *a)
{
    return filter_state(a->req, &cache_filter);
}

/* --- serving a hit --- */

static void cache_stop_reading(struct cache_state *c)
{
    timer_stop(&c->timer);
    cache_close(c->reader);
    c->reader = NULL;
}

static void cache_record_hit(struct cache_state *c, const struct cache_source *s, bool stored)
{
    struct req *r = c->req;
    int64_t now_ms = loop_cluster_ms(r->worker->loop);

    c->status = c->semantic_hit ? "similar" : stored ? "hit" : "shared";
    c->age_s = now_ms > s->at_ms ? (now_ms - s->at_ms) / 1000 : 0;
    (void)slice_copy_str(slice_str(s->provider), r->record->provider, sizeof r->record->provider);
    (void)slice_copy_str(slice_str(s->model), r->record->model, sizeof r->record->model);
    r->log.cache_hit = true;
    req_wait_end(r);
    record_why(r->record, "Served from the cache.");
    if (stored) {
        metric_inc(METRIC_cache_hits_total);
    } else {
        metric_inc(METRIC_cache_shared_total);
    }
}

void cache_count_permits(struct attempt *a)
{
    struct bound one = {.amount = {0}};

    one.amount[UNIT_REQUESTS] = 1;
    permit_hold_sent(&a->permits);
    permit_hold_end(&a->permits, &one);
}

static void cache_respond(struct cache_state *c, int64_t length)
{
    struct req *r = c->req;
    struct call *call = call_of(r);
    struct headers h;

    cache_record_hit(c, cache_source(c->reader), cache_was_stored(c->reader));
    headers_init(&h, r->arena);
    if (call->facts->stream) {
        headers_add_static(&h, SLICE("content-type"), SLICE("text/event-stream; charset=utf-8"));
        call_stream_headers(&h);
    } else {
        headers_add_static(&h, SLICE("content-type"), SLICE("application/json"));
    }
    req_response_headers(r, &h);
    req_cost_headers(r, &h);
    r->responded = true;
    r->record->status = 200;
    r->record->first_byte_us = loop_now_us(r->worker->loop) - exchange_started_us(r->exchange);
    if (!r->head_sent) {
        exchange_respond(r->exchange, 200, &h, length);
    }
}

static const struct response_error *cache_edit_last(struct attempt *a)
{
    struct body_document doc = body_document_of(&a->relay.piece);

    if (a->stream) {
        call_filter_output(a->call, &a->relay.piece, OUTPUT_LAST);
    } else {
        call_filter_document(a->call, &doc);
    }
    return NULL;
}

static enum step_result cache_send_last(struct cache_state *c)
{
    struct attempt *a = c->attempt;

    if (!a->req->responded) {
        cache_respond(c, (int64_t)a->relay.piece.n_bytes);
    }
    rating_record_saving(a, cache_source(c->reader)->cost_pusd);
    (void)exchange_send(a->req->exchange, &a->relay.piece);
    exchange_end(a->req->exchange, NULL);
    cache_count_permits(a);
    cache_stop_reading(c);
    return STEP_RESPONDED;
}

static void cache_on_last_edited(struct attempt *a, const struct response_error *unused)
{
    (void)unused;
    attempt_resume(a, cache_send_last(cache_state_of(a)));
}

static void cache_on_news(void *owner);

static void cache_on_part_edited(struct attempt *a, const struct response_error *unused)
{
    (void)unused;
    (void)exchange_send(a->req->exchange, &a->relay.piece);
    cache_on_news(cache_state_of(a)); /* News that came meanwhile was ignored. */
}

/* Edits what has been read for this client. Returns false if step->next() will follow. */
static bool cache_edit(struct attempt *a, const struct relay_step *step)
{
    struct chunkq *q = &a->relay.piece;
    const struct response_error *unused;

    return relay_borrow_try(a, step, q, call_filters_output(a->call) ? q->n_bytes : 0, &unused);
}

/* Part of a shared stream has been sent, and the rest will never arrive. */
static enum step_result cache_broken(struct attempt *a)
{
    attempt_abort(a, 502, "upstream_bad_response", "The provider's stream was cut off.");
    cache_count_permits(a);
    return STEP_RESPONDED;
}

static bool cache_is_too_old(const struct cache_state *c)
{
    const struct compat_options *compat = compat_filter_options(c->req);

    return compat != NULL && compat->cache_max_age_s >= 0 && !c->refresh && !c->req->responded &&
           loop_cluster_ms(c->req->worker->loop) - cache_source(c->reader)->at_ms >=
               1000 * compat->cache_max_age_s;
}

static enum step_result cache_read_on(struct cache_state *c)
{
    static const struct relay_step last = {.run = cache_edit_last, .next = cache_on_last_edited};
    static const struct relay_step part = {.run = attempt_edit_piece, .next = cache_on_part_edited};
    struct attempt *a = c->attempt;
    struct req *r = c->req;
    struct call *call = call_of(r);
    struct chunkq *q = &a->relay.piece;
    enum step_result next = STEP_WAIT;
    const enum cache_status news = cache_read(c->reader, !call->facts->stream, q);

    if (news == CACHE_COMPLETE && cache_is_too_old(c)) {
        c->refresh = true;
        c->semantic_hit = false;
        next = STEP_AGAIN;
    } else if (news == CACHE_COMPLETE) {
        return cache_edit(a, &last) ? cache_send_last(c) : STEP_WAIT;
    } else if (news != CACHE_PENDING) {
        c->off = c->off || news == CACHE_FAILED;
        next = r->responded ? cache_broken(a) : STEP_AGAIN;
    } else if (q->n_bytes > 0) {
        if (!r->responded) {
            cache_respond(c, -1);
        }
        call->keepalive.output_ms = loop_now_ms(r->worker->loop);
        if (cache_edit(a, &part)) {
            (void)exchange_send(r->exchange, q);
        }
    }
    if (next != STEP_WAIT) {
        chunkq_deinit(q);
        cache_stop_reading(c);
    }
    return next;
}

static void cache_on_news(void *owner)
{
    struct cache_state *c = owner;
    enum step_result next;

    timer_stop(&c->timer);
    next = c->attempt->relay.offloaded ? STEP_WAIT : cache_read_on(c);
    if (next != STEP_WAIT) {
        attempt_resume(c->attempt, next);
    }
}

/* A disk that is too slow counts as a miss. */
static void cache_on_timer(struct timer *t)
{
    struct cache_state *c = CONTAINER_OF(t, struct cache_state, timer);

    if (!cache_is_loading(c->reader)) {
        return; /* The read has finished, and cache_on_news() follows. */
    }
    cache_disk_timed_out(c->reader);
    cache_stop_reading(c);
    attempt_resume(c->attempt, STEP_AGAIN);
}

/* --- after a local miss --- */

static void cache_on_decided(void *owner, bool mine)
{
    struct cache_state *c = owner;

    c->flight = NULL;
    if (!mine) {
        c->fill = NULL; /* Another node's response is filling the entry, so read that. */
    }
    attempt_resume(c->attempt, mine ? STEP_NEXT : STEP_AGAIN);
}

static enum step_result cache_try_other_nodes(struct cache_state *c)
{
    if (!c->refresh) {
        c->flight = singleflight_start(&c->req->worker->flights, c->attempt->view, c->key, c->fill,
                                       cache_on_decided, c);
    }
    return c->flight != NULL ? STEP_WAIT : STEP_NEXT;
}

static void cache_on_semantic(struct attempt *a, bool found)
{
    struct cache_state *c = cache_state_of(a);
    enum step_result next;
    int64_t until_ms;

    c->semantic_pending = false;
    if (found && !c->spec->shadow) {
        c->reader = cache_join(a->worker->cache, cache_semantic_key(c->semantic),
                               loop_cluster_ms(a->worker->loop), true, a->worker->mailbox,
                               cache_on_news, c, &until_ms);
    }
    if (c->reader != NULL) {
        c->semantic_hit = true;
        cache_drop(a->worker->cache, c->fill, false);
        c->fill = NULL;
        return; /* cache_on_news() follows. */
    }
    next = cache_try_other_nodes(c);
    if (next != STEP_WAIT) {
        attempt_resume(a, next);
    }
}

static enum step_result cache_on_miss(struct cache_state *c)
{
    c->status = c->refresh ? "refresh" : "miss";
    if (c->spec->embeddings.n > 0 && c->semantic == NULL && !c->refresh) {
        c->semantic = cache_semantic_start(c->attempt, c->spec, c->key, cache_on_semantic);
        c->semantic_pending = c->semantic != NULL;
    }
    return c->semantic_pending ? req_wait(c->req, REQ_WAIT_CACHE) : cache_try_other_nodes(c);
}

/* --- the filter --- */

static struct cache_state *cache_attach(struct attempt *a, const struct spec_cache *spec)
{
    struct req *r = a->req;
    struct slice option = headers_get(&exchange_request(r->exchange)->headers, "x-quorate-cache");
    struct cache_state *c = filter_attach(r, &cache_filter, sizeof *c);

    c->req = r;
    c->spec = spec;
    timer_init(&c->timer, r->worker->loop, cache_on_timer);
    c->guards = guardrails_filter_fingerprint(r);
    c->refresh = slice_eq(option, SLICE("refresh"));
    c->off = slice_eq(option, SLICE("off")) || !cache_request_is_cacheable(a->call) ||
             !cache_request_key(a, NULL, c->key);
    c->status = c->off ? "bypass" : c->refresh ? "refresh" : "miss";
    if (!c->off) {
        metric_inc(METRIC_cache_asked_total);
    }
    return c;
}

/* This target has other guardrails than the previous one, so it gets another request, and its
 * response belongs under another key. */
static void cache_change_key(struct cache_state *c, struct attempt *a)
{
    if (c->fill != NULL) {
        cache_drop(a->worker->cache, c->fill, false);
        c->fill = NULL;
    }
    c->semantic = NULL;
    c->semantic_hit = false;
    c->guards = guardrails_filter_fingerprint(a->req);
    c->off = c->off || !cache_request_key(a, NULL, c->key);
}

static enum step_result cache_lookup(struct attempt *a)
{
    const struct view_route *route = a->call->plan.route;
    struct req_worker *w = a->worker;
    struct cache_state *c;

    /* A cheaper route's response does not belong under the key of the route that was asked. */
    if (a->call->routing == CALL_NEAR_END && (c = cache_state_of(a)) != NULL &&
        (route == NULL || c->spec != &route->spec.cache)) {
        c->off = true;
        c->status = "bypass";
        cache_change_key(c, a);
    }
    if (route == NULL || w->cache == NULL || !route->spec.cache.on) {
        return STEP_NEXT;
    }
    c = cache_state_of(a);
    if (c != NULL && c->guards != guardrails_filter_fingerprint(a->req)) {
        cache_change_key(c, a);
    }
    if (a->candidate.route == NULL) {
        return STEP_NEXT;
    }
    if (c == NULL) {
        c = cache_attach(a, &route->spec.cache);
    }
    if (c->off || c->fill != NULL) {
        return STEP_NEXT;
    }
    c->attempt = a;
    if (cache_get(w->cache, c->key, loop_cluster_ms(w->loop), c->refresh, w->mailbox, cache_on_news,
                  c, &c->fill, &c->reader) == CACHE_FILL) {
        return cache_on_miss(c);
    }
    if (cache_was_stored(c->reader)) {
        return cache_read_on(c);
    }
    c->status = "shared"; /* A keep-alive may send the head before any data arrives. */
    if (cache_is_loading(c->reader)) {
        timer_start(&c->timer, PLANTED(patient) ? 10000 : CACHE_DISK_MS);
        return STEP_WAIT;
    }
    return req_wait(c->req, REQ_WAIT_CACHE);
}

static void cache_cancel(struct attempt *a)
{
    struct cache_state *c = cache_state_of(a);

    if (c->semantic_pending) {
        cache_semantic_cancel(c->semantic);
        c->semantic_pending = false;
    }
    if (c->flight != NULL) {
        singleflight_cancel(c->flight);
        c->flight = NULL;
    }
    cache_stop_reading(c);
}

static void cache_response_headers(void *state, struct headers *h)
{
    const struct cache_state *c = state;

    headers_add_str(h, "x-quorate-cache", c->status);
    if (c->age_s > 0) {
        headers_add_str(h, "age", arena_u64(c->req->arena, (uint64_t)c->age_s));
    }
}

static void cache_on_end(void *state)
{
    struct cache_state *c = state;

    if (c->fill != NULL) {
        cache_drop(c->req->worker->cache, c->fill, c->req->error.http != 0);
    }
}

const struct filter cache_filter = {
    "cache", .permitted = {.run = cache_lookup, .cancel = cache_cancel}, .send = cache_fill_begin,
    .headers = cache_response_headers, .end = cache_on_end};

/* Step cache: a route may let an answer be given again (node/policy/cache). It comes after the rate
 * limits, which count such requests too, and before the budgets, which do not.
 *
 *   miss: this attempt fills it, and goes on if its client leaves while others read along
 *   hit:  the same bytes again; of an answer that is still coming, as they come */
#include <string.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/metrics.h"
#include "node/pipeline/request/attempt.h"
#include "node/pipeline/request/req_guard.h"
#include "node/policy/cache/key.h"

struct req_cache {
    const struct spec_cache *spec; /* Of r->view. */
    uint8_t key[CACHE_KEY_BYTES];
    const char *how;           /* As x-quorate-cache says it. */
    struct cache_answer *fill; /* To be filled by this request; of an attempt that does it: NULL. */
    struct flight *flight;     /* Other nodes are asked whether they have it. */
    struct similar *similar;   /* Questions like it; NULL: they do not count. */
    bool looking, found;       /* For them; one has the answer. */
    bool fresh;                /* An answer that is there is not wanted. */
    bool off;                  /* Every attempt goes by itself. */
    struct timer timer;        /* It comes from the disk, or soon from somewhere else. */
    struct attempt *waits;
    int64_t age_s;
};

/* --- the key --- */

static void cache_key_scope(const struct req *r, const struct spec_cache *spec, struct buf *b)
{
    const struct view_team *team = view_team_find(r->view, r->key);
    struct slice user = req_bound_user(r);

    cache_key_part(b, r->key->spec.team);
    switch (spec->scope) {
    case SPEC_SCOPE_ORG:
        if (team != NULL && team->org.n > 0) {
            b->n = 0;
            cache_key_part(b, SLICE("org"));
            cache_key_part(b, team->org);
            return;
        }
        break;
    case SPEC_SCOPE_TEAM:
        if (r->key->spec.team.n > 0) {
            return;
        }
        break;
    case SPEC_SCOPE_USER: /* Whom the key is bound to; what a header says is anybody's. */
        if (user.n > 0) {
            cache_key_part(b, SLICE("user"));
            cache_key_part(b, user);
            return;
        }
        cache_key_part(b, SLICE("said")); /* It can still tell one key's users apart. */
        cache_key_part(b, r->facts_of.user);
        break;
    case SPEC_SCOPE_KEY:
        break;
    }
    cache_key_part(b, SLICE("key")); /* Never wider than what is known. */
    cache_key_part(b, r->key->id);
}

/* Whom the route leads this request to: not in which order, which is drawn, nor who is paused. */
static uint64_t cache_key_plan(const struct route_plan *p)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < p->n_all; i++) {
        sum += slice_hash(p->candidates[i].model, slice_hash(p->candidates[i].provider->name, 1));
    }
    return sum;
}

/* An order that the client asks for does count; it is no longer in the body. */
static void cache_key_order(const struct habits *h, struct buf *b)
{
    const struct habit_names *lists[] = {&h->order, &h->targets};

    for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
        for (size_t k = 0; k < lists[i]->n; k++) {
            cache_key_part(b, lists[i]->v[k]);
        }
    }
    if (h->sort != HABIT_UNSORTED) {
        buf_add_u8(b, (uint8_t)h->sort);
    }
}

/* @extra: "", or what else makes another key. */
static bool cache_key_make(struct attempt *a, struct slice body, struct slice extra,
                           uint8_t key[CACHE_KEY_BYTES])
{
    struct req *r = a->req;
    const struct view_route *route = r->plan.route;
    const struct exchange_request *q = exchange_request(r->exchange);
    struct headers h;
    struct buf b;
    bool fit;

    if (body.n > CACHE_BODY_BYTES) {
        return false;
    }
    buf_init(&b, 4 * CACHE_BODY_BYTES);
    cache_key_scope(r, &route->spec.cache, &b);
    buf_add_u64le(&b, route->revision);
    buf_add_u64le(&b, cache_key_plan(&r->plan));
    req_guard_key(r, &b);
    buf_add_u64le(&b, rng_below(&r->worker->rng, (uint64_t)route->spec.cache.variants));
    buf_add_u64le(&b, (uint64_t)r->key->spec.max_output_tokens);
    buf_add_u8(&b, (uint8_t)r->dialect);
    buf_add_u8(&b, r->facts->stream);
    cache_key_part(&b, slice_str(r->facts->model));
    cache_key_part(&b, q->path);
    headers_init(&h, &a->arena);
    provider_by_dialect(r->dialect)->headers(&h, SLICE(""), &q->headers, r->facts->stream);
    cache_key_headers(&b, &h);
    fit = cache_key_body(&b, body) && !b.full;
    cache_key_part(&b, extra);
    if (r->habits != NULL) {
        cache_key_order(r->habits, &b);
    }
    crypto_sha256(buf_slice(&b), key);
    buf_deinit(&b);
    return fit;
}

/* What is more than a question and its answer is asked every time. */
static bool cache_is_fit(const struct req *r)
{
    const struct chat_facts *f = r->facts;

    return r->pass == NULL && !r->include_cost && !r->as_list && !f->refers && !f->state &&
           !f->hosted_tools && !f->media && !chat_tools_hosted(r->scan, &r->body);
}

/* --- reading --- */

static void cache_leave(struct attempt *a)
{
    timer_stop(&a->req->cache->timer);
    cache_close(a->reader);
    a->reader = NULL;
}

static void cache_told(struct req *r, const struct cache_source *s, bool was_kept)
{
    int64_t now_ms = loop_wall_ms(r->worker->loop);

    r->cache->how = r->cache->found ? "similar" : was_kept ? "hit" : "shared";
    r->cache->age_s = now_ms > s->at_ms ? (now_ms - s->at_ms) / 1000 : 0;
    (void)slice_copy_str(slice_str(s->provider), r->record->provider, sizeof r->record->provider);
    (void)slice_copy_str(slice_str(s->model), r->record->model, sizeof r->record->model);
    record_why(r->record, "answered by the cache");
    if (was_kept) {
        metric_inc(METRIC_cache_hits_total);
    } else {
        metric_inc(METRIC_cache_shared_total);
    }
}

static void cache_count_permits(struct attempt *a)
{
    struct bound one = {.amount = {0}};

    one.amount[UNIT_REQUESTS] = 1;
    permit_hold_sent(&a->permits);
    permit_hold_end(&a->permits, &one);
}

static void cache_respond(struct attempt *a, int64_t length)
{
    struct req *r = a->req;
    struct headers h;

    cache_told(r, cache_source(a->reader), cache_was_kept(a->reader));
    headers_init(&h, r->arena);
    if (r->facts->stream) {
        headers_add_static(&h, SLICE("content-type"), SLICE("text/event-stream; charset=utf-8"));
        req_stream_headers(&h);
    } else {
        headers_add_static(&h, SLICE("content-type"), SLICE("application/json"));
    }
    req_common_headers(r, &h);
    req_cost_header(r, &h);
    r->answered = true;
    r->record->status = 200;
    r->record->first_byte_us = loop_now_us(r->worker->loop) - exchange_started_us(r->exchange);
    if (!r->opened) {
        exchange_respond(r->exchange, 200, &h, length);
    }
}

static enum step_next cache_whole(struct attempt *a, struct chunkq *q)
{
    req_undo(a->req, q, true);
    if (!a->req->facts->stream) {
        req_habit_answer(a->req, q);
    }
    if (!a->req->answered) {
        cache_respond(a, (int64_t)q->n_bytes);
    }
    (void)exchange_send(a->req->exchange, q);
    exchange_end(a->req->exchange, NULL);
    cache_count_permits(a);
    return STEP_ANSWERED;
}

/* Some of a stream has been passed on, and the rest will not come. */
static enum step_next cache_broken(struct attempt *a)
{
    attempt_break(a, 502, "upstream_bad_response", "The provider's stream was cut.");
    cache_count_permits(a);
    return STEP_ANSWERED;
}

static enum step_next cache_read_on(struct attempt *a)
{
    struct req *r = a->req;
    enum step_next next = STEP_WAIT;
    enum cache_news news;
    struct chunkq q;

    chunkq_init(&q);
    news = cache_read(a->reader, !r->facts->stream, &q);
    if (news == CACHE_WHOLE) {
        next = cache_whole(a, &q);
    } else if (news != CACHE_MORE) {
        r->cache->off = r->cache->off || news == CACHE_BROKEN;
        next = r->answered ? cache_broken(a) : STEP_AGAIN;
    } else if (q.n_bytes > 0) {
        if (!r->answered) {
            cache_respond(a, -1);
        }
        r->spoke = true;
        req_undo(r, &q, false);
        (void)exchange_send(r->exchange, &q);
    }
    chunkq_deinit(&q);
    if (next != STEP_WAIT) {
        cache_leave(a);
    }
    return next;
}

static void cache_on_news(void *owner)
{
    struct attempt *a = owner;
    enum step_next next;

    timer_stop(&a->req->cache->timer);
    next = cache_read_on(a);

    if (next != STEP_WAIT) {
        attempt_resume(a, next);
    }
}

/* The disk is slow: as if it had nothing. */
static void cache_on_timer(struct timer *t)
{
    struct attempt *a = CONTAINER_OF(t, struct req_cache, timer)->waits;

    if (!cache_is_loaded(a->reader)) {
        return; /* It has come: cache_on_news() */
    }
    cache_waited(a->reader);
    cache_leave(a);
    attempt_resume(a, STEP_AGAIN);
}

/* --- other nodes --- */

static void cache_on_decided(void *owner, bool mine)
{
    struct attempt *a = owner;

    a->req->cache->flight = NULL;
    if (!mine) {
        a->req->cache->fill = NULL; /* It is being filled with another node's answer: read along. */
    }
    attempt_resume(a, mine ? STEP_ON : STEP_AGAIN);
}

/* Nobody has it here: does another node of the region? */
static enum step_next cache_ask_others(struct attempt *a)
{
    struct req_cache *c = a->req->cache;

    if (!c->fresh) {
        c->flight =
            flight_start(&a->worker->flights, a->view, c->key, c->fill, cache_on_decided, a);
    }
    return c->flight != NULL ? STEP_WAIT : STEP_ON;
}

/* --- questions like it --- */

static struct slice cache_body(struct attempt *a)
{
    size_t n = a->req->body.n_bytes;
    char *body = arena_alloc(&a->arena, n + 1);

    return slice_of(body, chunkq_peek(&a->req->body, 0, body, n));
}

static bool cache_part(struct attempt *a, struct slice rest, uint8_t ret[CACHE_KEY_BYTES])
{
    return cache_key_make(a, rest, a->req->cache->spec->embeddings, ret);
}

static void cache_on_similar(struct attempt *a, bool found)
{
    struct req_cache *c = a->req->cache;
    enum step_next next;
    int64_t until_ms;

    c->looking = false;
    if (found && !c->spec->shadow) {
        a->reader = cache_join(a->worker->cache, attempt_similar_key(c->similar),
                               loop_wall_ms(a->worker->loop), true, a->worker->mailbox,
                               cache_on_news, a, &until_ms);
    }
    if (a->reader != NULL) {
        c->found = true;
        cache_drop(a->worker->cache, c->fill, false);
        c->fill = NULL;
        return; /* cache_on_news() */
    }
    next = cache_ask_others(a);
    if (next != STEP_WAIT) {
        attempt_resume(a, next);
    }
}

static enum step_next cache_on_miss(struct attempt *a)
{
    struct req_cache *c = a->req->cache;

    if (c->spec->embeddings.n > 0 && c->similar == NULL && !c->fresh) {
        c->similar =
            attempt_similar(a, c->spec, cache_body(a), c->key, cache_part, cache_on_similar);
        c->looking = c->similar != NULL;
    }
    return c->looking ? STEP_WAIT : cache_ask_others(a);
}

/* --- the step --- */

/* The first attempt of a request whose route has a cache. False: it goes by itself. */
static bool cache_begin_req(struct attempt *a, const struct view_route *route)
{
    struct req *r = a->req;
    struct slice wish = headers_get(&exchange_request(r->exchange)->headers, "x-quorate-cache");

    r->cache = arena_zalloc(r->arena, sizeof *r->cache);
    timer_init(&r->cache->timer, r->worker->loop, cache_on_timer);
    r->cache->spec = &route->spec.cache;
    r->cache->fresh = slice_eq(wish, SLICE("refresh"));
    r->cache->off = slice_eq(wish, SLICE("off")) || !cache_is_fit(r) ||
                    !cache_key_make(a, cache_body(a), SLICE(""), r->cache->key);
    r->cache->how = r->cache->off ? "bypass" : r->cache->fresh ? "refresh" : "miss";
    if (!r->cache->off) {
        metric_inc(METRIC_cache_asked_total);
    }
    return !r->cache->off;
}

enum step_next attempt_cache(struct attempt *a)
{
    struct req *r = a->req;
    const struct view_route *route;

    if (a->candidate.route == NULL || r->worker->cache == NULL) {
        return STEP_ON;
    }
    if (r->cache == NULL) {
        route = r->plan.route;
        if (!route->spec.cache.on || !cache_begin_req(a, route)) {
            return STEP_ON;
        }
    }
    if (r->cache->off || r->cache->fill != NULL) {
        return STEP_ON;
    }
    if (cache_get(r->worker->cache, r->cache->key, loop_wall_ms(r->worker->loop), r->cache->fresh,
                  r->worker->mailbox, cache_on_news, a, &r->cache->fill,
                  &a->reader) == CACHE_FILL) {
        r->cache->how = r->cache->fresh ? "refresh" : "miss";
        return cache_on_miss(a);
    }
    if (!cache_was_kept(a->reader)) {
        r->cache->how = "shared"; /* Some heads leave before the answer comes. */
        if (cache_is_loaded(a->reader)) {
            r->cache->waits = a;
            timer_start(&r->cache->timer, CACHE_DISK_MS);
        }
        return STEP_WAIT; /* cache_on_news() */
    }
    return cache_read_on(a);
}

void attempt_cache_leave(struct attempt *a)
{
    if (a->req->cache->looking) {
        attempt_similar_leave(a->req->cache->similar);
        a->req->cache->looking = false;
    }
    if (a->req->cache->flight != NULL) {
        flight_leave(a->req->cache->flight);
        a->req->cache->flight = NULL;
    }
    cache_leave(a);
}

/* --- filling --- */

void attempt_cache_fill(struct attempt *a)
{
    if (a->req->cache != NULL) {
        a->fill = a->req->cache->fill;
        a->req->cache->fill = NULL;
        a->fill_ttl_ms = a->req->cache->spec->ttl_ms;
        a->similar = a->fill != NULL && a->req->cache->similar != NULL
                         ? attempt_similar_dup(a, a->req->cache->similar)
                         : NULL;
        a->fill_tools = a->req->cache->spec->tools;
    }
}

void attempt_cache_add(struct attempt *a, const struct chunkq *q)
{
    if (a->fill == NULL || q->n_bytes == 0) {
        return;
    }
    if (!a->filled) {
        struct cache_source s = {.at_ms = loop_wall_ms(a->worker->loop)};
        a->filled = true;
        (void)slice_copy_str(a->candidate.provider->name, s.provider, sizeof s.provider);
        (void)slice_copy_str(a->candidate.model, s.model, sizeof s.model);
        cache_begin(a->worker->cache, a->fill, &s);
    }
    if (!cache_add(a->worker->cache, a->fill, q)) {
        cache_drop(a->worker->cache, a->fill, true);
        a->fill = NULL;
    }
}

/* An answer that calls tools, ends in a failure, or was made shorter than its client wanted, is for
 * this one. */
static bool cache_may_keep(struct attempt *a)
{
    struct chunkq q;
    struct slice answer;
    char *text;

    if (a->clamps > 0) {
        return false;
    }
    chunkq_init(&q);
    cache_copy(a->fill, &q);
    text = arena_alloc(&a->arena, q.n_bytes + 1);
    answer = slice_of(text, chunkq_peek(&q, 0, text, q.n_bytes));
    chunkq_deinit(&q);
    return !cache_has_failed(answer) && (a->fill_tools || !cache_calls_tools(answer));
}

void attempt_cache_whole(struct attempt *a)
{
    struct cache_answer *fill = a->fill;
    int64_t now_ms = loop_wall_ms(a->worker->loop);

    if (fill != NULL && chat_answer_error(a->answer).n == 0) {
        int64_t until_ms = cache_may_keep(a) ? now_ms + (int64_t)a->fill_ttl_ms : 0;
        struct chunkq q;
        a->fill = NULL;
        chunkq_init(&q);
        if (a->similar != NULL && until_ms > 0) {
            cache_copy(fill, &q);
        }
        cache_end(a->worker->cache, fill, until_ms);
        if (q.n_bytes > 0) {
            attempt_similar_kept(a, a->similar, &q, until_ms);
        }
        chunkq_deinit(&q);
    }
}

bool attempt_cache_left(struct attempt *a)
{
    if (a->fill != NULL && !a->filled) { /* One of those that wait takes over. */
        cache_drop(a->worker->cache, a->fill, false);
        a->fill = NULL;
    }
    return a->fill != NULL && cache_is_read(a->worker->cache, a->fill);
}

void attempt_cache_end(struct attempt *a)
{
    if (a->fill == NULL) {
        return;
    }
    if (a->req != NULL && !a->filled) {
        a->req->cache->fill = a->fill; /* For the next attempt. */
    } else {
        cache_drop(a->worker->cache, a->fill, a->filled);
    }
    a->fill = NULL;
}

void req_cache_end(struct req *r)
{
    if (r->cache != NULL && r->cache->fill != NULL) {
        cache_drop(r->worker->cache, r->cache->fill, r->error.http != 0);
        r->cache->fill = NULL;
    }
}

void req_cache_headers(const struct req *r, struct headers *h)
{
    headers_add_str(h, "x-quorate-cache", r->cache->how);
    if (r->cache->age_s > 0) {
        headers_add_str(h, "age", arena_u64(r->arena, (uint64_t)r->cache->age_s));
    }
}

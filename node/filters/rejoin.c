/* The rejoin filter gives a retry the response to the call that its client has left.
 *
 *   plan       that call's target comes first
 *   target     the attempt waits for the response, and holds nothing meanwhile
 *   permitted  the response takes the relay's usual path, as if the provider had just sent it
 *
 * So the retry passes the same checks, translation and guardrails as any request. It reserves and
 * costs nothing, because the first call settles by itself. If no response comes, the attempt goes
 * on to make its own call.
 *
 * On a route with a cache, every identical request in the cache's scope counts as a retry. It waits
 * only after a miss, so that hits cost no more, and others can share the entry that it fills. */
#include "base/check.h"
#include "base/text/split.h"
#include "node/filters/cache_i.h"
#include "node/filters/filters.h"
#include "node/filters/rejoin_i.h"
#include "node/pipeline/attempt/money/rate_limit.h"
#include "node/pipeline/attempt/relay/cutoff.h"
#include "node/pipeline/attempt/upstream/target_health.h"
#include "node/pipeline/call/hint.h"
#include "node/pipeline/request/customer.h"

#define REJOIN_PIECE_BYTES (128u << 10) /* Parsed in one turn of the loop. */

struct rejoin {
    struct req *req;
    bool is_retry; /* The client says so. */

    struct attempt *attempt; /* The one that waits or replays. */
    struct unread_wait wait; /* A request joins one call at most. */
    struct unread_owner owner;
    struct buf response; /* Empty unless one has come. */

    /* The request that made the call, or "" for another caller's. NULL until the replay begins. */
    const char *payer;
    struct slice rest; /* What is left to replay. */
    struct loop_task task;
    bool is_over; /* Another attempt has followed the replay. */
};

/* --- which requests join --- */

static bool rejoin_is_retry(const struct req *r)
{
    const struct headers *h = &exchange_request(r->exchange)->headers;
    uint64_t n;

    for (const struct header *it = h->v; it < h->v + h->n; it++) {
        if (slice_ends(it->name, SLICE("-retry-count")) &&
            scan_u64(it->value, UINT32_MAX, &n) == 0 && n > 0) {
            return true;
        }
    }
    return headers_get(h, "idempotency-key").n > 0;
}

static void rejoin_attach(struct req *r, bool is_retry)
{
    if (!call_of(r)->facts->stream && cache_request_may_store(r)) {
        struct rejoin *j = filter_attach(r, &rejoin_filter, sizeof *j);

        j->req = r;
        j->is_retry = is_retry;
    }
}

static enum step_result rejoin_resolve(struct req *r)
{
    if (call_may_have_hint(call_of(r), HINT_ABANDONED) && rejoin_is_retry(r)) {
        rejoin_attach(r, true);
    }
    return STEP_NEXT;
}

static bool rejoin_is_uneasy(const struct req *r, const struct candidate *c)
{
    const struct health_record *h = health_find_variant(
        gov_health(r->worker->gov), c->provider->name, c->model, route_variant_of(c), false);

    return h != NULL && atomic_load(&h->is_uneasy);
}

/* A call that may not be joined must not draw the retry to its target either. */
static enum step_result rejoin_order_plan(void *state)
{
    struct rejoin *j = state;
    struct req *r = j->req;
    struct route_plan *p = &call_of(r)->plan;
    const uint64_t hint = p->n > 1 && j->is_retry ? unread_find(&r->worker->flights, r->view,
                                                                rejoin_request_id(call_of(r)).hint)
                                                  : 0;

    for (size_t i = 0; hint != 0 && i < p->n; i++) {
        struct candidate c = p->candidates[i];

        if (rejoin_target(&c) == unread_target(hint)) {
            if (i > 0 && ((hint & UNREAD_IS_COMPLETE) != 0 || !rejoin_is_uneasy(r, &c))) {
                c.why = "it has the call that the client left";
                memmove(p->candidates + 1, p->candidates, i * sizeof c);
                p->candidates[0] = c;
            }
            break;
        }
    }
    return STEP_NEXT;
}

/* --- waiting --- */

static void rejoin_on_joined(struct unread_wait *w, uint64_t sent_us)
{
    CONTAINER_OF(w, struct rejoin, wait)->attempt->race.joined_us = sent_us;
}

static void rejoin_on_done(struct unread_wait *w, struct buf response)
{
    struct rejoin *j = CONTAINER_OF(w, struct rejoin, wait);

    j->response = response;
    j->attempt->race.joined_us = 0;
    if (call_generates_text(j->attempt->call) && slice_ends(buf_slice(&response), REJOIN_CUT_OFF)) {
        buf_deinit(&j->response);
        j->response = (struct buf){};
        cutoff_follow_unread(j->attempt);
    } else if (w->is_joined && response.n == 0) {
        record_why(j->req->record, "It joined the call that its client had left, in vain.");
    }
    attempt_resume(j->attempt, STEP_AGAIN);
}

static enum step_result rejoin_wait(struct rejoin *j, struct attempt *a)
{
    struct target_health health;
    struct rejoin_id id;

    if (j->wait.is_joined || j->wait.key.target == rejoin_target(&a->candidate)) {
        return STEP_NEXT;
    }
    id = rejoin_request_id(a->call);
    if (!j->is_retry && !id.is_shared) {
        return STEP_NEXT;
    }
    health = target_health_of(a);
    j->attempt = a;
    j->owner = rejoin_owner(a->req, id.is_shared);
    j->wait = (struct unread_wait){.worker = &a->worker->flights,
                                   .view = a->view,
                                   .key = {id.hint, rejoin_target(&a->candidate)},
                                   .complete_only = health.is_suspect || health.is_out,
                                   .on_joined = rejoin_on_joined,
                                   .done = rejoin_on_done};
    if (!unread_wait_start(&j->wait)) {
        return STEP_NEXT;
    }
    if (!j->wait.is_joined) { /* Another node has yet to tell the call's age. */
        a->race.joined_us = loop_now_us(a->worker->loop);
    }
    attempt_limits_return(a);
    return req_wait(a->req, REQ_WAIT_CACHE);
}

static enum step_result rejoin_at_target(struct attempt *a)
{
    struct rejoin *j = filter_state(a->req, &rejoin_filter);

    if (j == NULL) {
        return STEP_NEXT;
    }
    j->is_over = j->payer != NULL;
    return j->is_retry && !rejoin_is_cached(a->req) ? rejoin_wait(j, a) : STEP_NEXT;
}

/* --- replaying --- */

static bool rejoin_on_settle(void *, enum attempt_charge *)
{
    return true;
}

static void rejoin_on_replay_end(void *state)
{
    loop_task_cancel(&(*(struct rejoin **)state)->task);
}

/* The attempt has no reservation, so it never outlives its request. */
static const struct response_filter rejoin_replay_filter = {.on_settle = rejoin_on_settle,
                                                            .end = rejoin_on_replay_end};

static void rejoin_replay_head(struct rejoin *j, struct slice payer, struct slice account)
{
    struct attempt *a = j->attempt;
    const struct view_provider *p = a->candidate.provider;
    struct credential *used = credential_of_account(p->passes, p->n_passes, account);
    uint64_t status = 200;
    struct headers h;

    j->payer = arena_strdup(j->req->arena, payer);
    record_why(j->req->record, "It got the response to %s, whose client had left, and which pays.",
               payer.n > 0 ? j->payer : "an identical request");
    if (used != NULL && !a->byok) { /* What the response has stored lies in that account. */
        a->credential.current = used;
        (void)attempt_credential_grant(a);
    }
    cache_count_permits(a);
    attempt_prepare_response(a);
    *(struct rejoin **)response_filter_add(a, &rejoin_replay_filter, sizeof j) = j;
    sm_move(&a->sm, ATTEMPT_SENDING);
    (void)scan_u64(split_next(&j->rest, '\n'), 299, &status);
    headers_init(&h, &a->arena);
    for (struct slice line; (line = split_next(&j->rest, '\n')).n > 0;) {
        const struct slice name = split_next(&line, ':');

        if (payer.n > 0 || slice_eq(name, SLICE("content-type"))) {
            headers_add_static(&h, name, line);
        }
    }
    attempt_on_head(a, (int)status, &h);
    j->req->record->marks |= MARK_REJOINED;
}

static void rejoin_replay_piece(struct loop_task *t)
{
    struct rejoin *j = CONTAINER_OF(t, struct rejoin, task);
    const size_t n = MIN(j->rest.n, (size_t)REJOIN_PIECE_BYTES);
    struct block *block;

    if (n == 0) {
        attempt_on_end(j->attempt);
        return;
    }
    block = block_new(n);
    memcpy(block->data, j->rest.p, n);
    j->rest = slice_of(j->rest.p + n, j->rest.n - n);
    loop_at_next_turn(j->req->worker->loop, t); /* This comes first: the attempt may be freed. */
    attempt_on_body(j->attempt, block, block->data, n);
    block_unref(block);
}

static enum step_result rejoin_replay(struct rejoin *j, struct attempt *a)
{
    struct slice payer, account;

    j->rest = buf_slice(&j->response);
    payer = split_next(&j->rest, '\n');
    /* Like a hit in the cache, another caller learns nothing about the first request. */
    if (!slice_eq(split_next(&j->rest, '\n'), customer_attributes(a->req))) {
        payer = SLICE("");
    }
    account = split_next(&j->rest, '\n');
    if (j->payer != NULL || j->wait.key.target != rejoin_target(&a->candidate) ||
        !slice_eq(split_next(&j->rest, '\n'), slice_str(rejoin_form(a)))) {
        return STEP_NEXT;
    }
    j->attempt = a;
    loop_task_init(&j->task, rejoin_replay_piece);
    loop_at_next_turn(a->worker->loop, &j->task);
    rejoin_replay_head(j, payer, account);
    return STEP_WAIT;
}

/* Whether the request has missed the cache, and must fill its entry. */
static bool rejoin_has_missed(const struct req *r)
{
    const struct cache_state *c = filter_state(r, &cache_filter);

    return c != NULL && !c->off && !c->refresh;
}

static enum step_result rejoin_when_permitted(struct attempt *a)
{
    struct rejoin *j = filter_state(a->req, &rejoin_filter);
    enum step_result next;

    /* The client of an identical request may have left while this one waited for its entry. */
    if (j == NULL &&
        hints_exist(gov_health(a->worker->gov)->hints, HINT_ABANDONED,
                    loop_now_ms(a->worker->loop)) &&
        rejoin_has_missed(a->req)) {
        rejoin_attach(a->req, false);
        j = filter_state(a->req, &rejoin_filter);
    }
    if (j == NULL) {
        return STEP_NEXT;
    }
    if (a->permits.is_returned && (next = attempt_limits_retake(a)) != STEP_NEXT) {
        return next;
    }
    if (j->response.n > 0) {
        return rejoin_replay(j, a);
    }
    return j->is_retry || rejoin_has_missed(a->req) ? rejoin_wait(j, a) : STEP_NEXT;
}

/* --- the filter --- */

static void rejoin_cancel(struct attempt *a)
{
    struct rejoin *j = filter_state(a->req, &rejoin_filter);

    unread_wait_cancel(&j->wait);
    attempt_limits_cancel(a);
}

static void rejoin_headers(void *state, struct headers *h)
{
    const struct rejoin *j = state;

    if (j->payer != NULL && j->payer[0] != 0 && !j->is_over) {
        headers_add_str(h, "x-quorate-rejoined", j->payer);
    }
}

/* A response that a refusal has kept from the client is left for its next retry. */
static void rejoin_end(void *state)
{
    struct rejoin *j = state;
    struct singleflight_worker *w = &j->req->worker->flights;
    struct unread *u = j->response.n > 0 && j->payer == NULL && j->req->record->status != 200
                           ? unread_begin(w, j->wait.key, &j->owner, loop_now_us(w->loop))
                           : NULL;

    if (u != NULL) {
        unread_end(w, u, unread_add(w, u, buf_slice(&j->response)));
    }
    if (j->is_over) {
        j->req->record->marks &= ~(unsigned)MARK_REJOINED;
    }
    buf_deinit(&j->response);
}

const struct filter rejoin_filter = {
    "rejoin",
    .resolve.run = rejoin_resolve,
    .target = {.run = rejoin_at_target, .cancel = rejoin_cancel},
    .permitted = {.run = rejoin_when_permitted, .cancel = rejoin_cancel},
    .abandon = rejoin_keep,
    .restrict_plan = rejoin_order_plan,
    .headers = rejoin_headers,
    .end = rejoin_end};

#include "node/pipeline/attempt/money/rate_limit.h"

#include <assert.h>

#include "base/check.h"
#include "base/json.h"
#include "base/plant.h"
#include "node/gov/lease/each/each.h"
#include "node/gov/lease/each/join.h"
#include "node/gov/permit/permit_class.h"
#include "node/gov/view/view_permits.h"
#include "node/pipeline/attempt/attempt.h"
#include "node/pipeline/attempt/money/headline.h"
#include "node/pipeline/attempt/money/rate_bound.h"
#include "node/pipeline/call/queue.h"
#include "node/pipeline/request/key_cure.h"
#include "node/pipeline/request/validity.h"

#define RETRY_MINUTE_MS 62000 /* The longest wait under a limit per minute. */

/* It has had its turn in a queue. If the configuration has changed, or the target is paused, the
 * attempt begins anew. A hedge or a repair cannot, so only its key is checked. */
static void attempt_after_queue(struct attempt *a)
{
    struct call *call = a->call;
    const struct view *now = gov_view(a->worker->gov);

    if (validity_of(a->req, now).state == VALIDITY_ENDED) {
        attempt_error(a, 401, "key_revoked", VALIDITY_ENDED_WAITING);
        attempt_resume(a, STEP_REFUSED);
    } else if (!a->terms.is_race && a->translation.plan == NULL &&
               (now != a->req->view || call_queue_is_paused(call, &a->candidate))) {
        attempt_withdraw(a);
    } else {
        attempt_resume(a, STEP_NEXT);
    }
}

static void attempt_permitted(void *owner, const struct permit_refusal *why)
{
    struct attempt *a = owner;
    const struct permit_hold *h = &a->permits;

    attempt_limits_unpark(&a->permits);
    call_queue_leave(a->call);
    if (h->lined_ms > 0 && a->call->schedule.queued_us == 0) {
        a->call->schedule.queued_us = h->since_us;
    }
    if (why != NULL) {
        attempt_limits_refuse(a, why);
        attempt_resume(a, STEP_REFUSED);
    } else if (h->lined_ms > 0) {
        attempt_after_queue(a);
    } else {
        attempt_resume(a, STEP_NEXT);
    }
}

static void attempt_on_reopened(void *owner, const struct gov_each_result *result)
{
    struct permit_hold *h = owner;
    struct permit_refusal why = {.undecided = true, .cause = result->why};
    const struct permit *p = h->path.permits[h->short_of];
    struct slice name;

    h->reopening = NULL;
    if (result->status != Q_EQUOTA && result->status != Q_ENOMEM && result->status != Q_ETOOBIG) {
        return; /* It gets its share, or waits for the leader as any other does. */
    }
    why.owner = permit_owner(p, &name);
    why.meter = p->meter;
    why.limit = atomic_load(&p->limit);
    (void)slice_copy_str(name, why.name, sizeof why.name);
    permit_hold_cancel(h);
    h->cb(h->owner, &why);
}

void attempt_limits_unpark(struct permit_hold *h)
{
    if (h->reopening != NULL) {
        gov_each_cancel(h->reopening);
        h->reopening = NULL;
    }
}

bool attempt_limits_reopen(struct req *r, struct permit_hold *h)
{
    const struct view *newest = gov_view(r->worker->gov);
    struct view_each lacking[VIEW_EACH_MAX];
    size_t n = 0, n_limits = 0;

    if (newest != r->view) {
        n = view_each_lacking(newest, r->caller.key, &r->caller.attribution, lacking);
    }
    for (size_t i = 0; i < n; i++) {
        if (lacking[i].kind == KIND_LIMIT) {
            lacking[n_limits++] = lacking[i];
        }
    }
    if (n_limits > 0) {
        h->reopening = gov_each(r->worker->gov, lacking, n_limits, attempt_on_reopened, h);
    }
    return n_limits > 0;
}

static bool attempt_reopen(void *owner)
{
    struct attempt *a = owner;

    return a->req != NULL && attempt_limits_reopen(a->req, &a->permits);
}

uint64_t attempt_limits_team(const struct req *r)
{
    const struct slice team = r->caller.key->spec.team;

    return slice_hash(team.n > 0 ? team : r->caller.key->id, 0);
}

/* Says in which queues the attempt waits. */
static void attempt_limits_queue(struct attempt *a)
{
    struct call *call = a->call;
    struct permit_hold *h = &a->permits;

    h->queue_ms = call_queue_ms(call, a->candidate.provider, a->terms.is_last);
    h->queues = a->terms.is_last ? QUEUES_ALL : QUEUES_OF_CALLER;
    h->team = attempt_limits_team(a->req);
    h->since_us = call->schedule.queued_us;
    h->leaves_us = a->terms.queue_until_us;
    h->turn = call->queue != NULL ? call->queue->turn : NULL;
}

/* Others cannot fill the queue against a guarantee. */
static enum step_result attempt_limits_wait(struct attempt *a)
{
    struct req_error full;

    if (!permit_hold_may_queue(&a->permits)) {
        return req_wait(a->req, REQ_WAIT_RATE_LIMIT);
    }
    if (call_queue_enter(a->call, a->arena.used_bytes + a->translation.own_body.n_bytes,
                         permit_hold_is_guaranteed(&a->permits) ? NULL : &full)) {
        return req_wait(a->req, REQ_WAIT_QUEUE);
    }
    permit_hold_cancel(&a->permits);
    full.try_next = true;
    refusal_set(a, &full);
    return STEP_REFUSED;
}

/* Returns the priority to which the client has lowered its request, or 0. */
static int64_t attempt_lowered(const struct req *r, const struct spec_share *share)
{
    uint64_t asked;

    return scan_u64(req_own_header(r, "x-quorate-priority"), SHARE_PRIORITY_LAST, &asked) == 0 &&
                   (int64_t)asked > share->priority
               ? (int64_t)asked
               : 0;
}

/* Adds the request's class to its limits, for a provider with shares. */
static bool attempt_classify(struct attempt *a, struct permit_path *ret)
{
    struct req *r = a->req;
    const struct spec_share *share = view_share_find(a->candidate.provider, r->caller.key);
    const int64_t lowered = attempt_lowered(r, share);

    if (lowered == 0 && req_own_header(r, "x-quorate-priority").n > 0) {
        record_why(r->record,
                   "x-quorate-priority had no effect: it can only lower the priority, which is %d "
                   "in the share %.*s.",
                   (int)share->priority, SLICE_FMT(share->name));
    }
    r->log.share = share->name;
    r->log.priority = (uint64_t)(lowered > 0 ? lowered : share->priority);
    a->permits.has_classes = true;
    if (!permit_class_path(
            &r->limits,
            lowered > 0 ? permit_class_id_lowered(lowered) : permit_class_id(share->name), ret)) {
        attempt_error(a, 400, "invalid_request",
                      "Too many rate limits match this request; those with shares count twice. "
                      "Ask your operator to merge some, or to make their matches narrower.");
        return false;
    }
    return true;
}

static uint64_t attempt_park_ms(const struct attempt *a)
{
    const uint64_t ms = gov_leader_wait_ms(a->worker->gov);

    return a->req->timeout_ms > 0 ? MIN(ms, a->req->timeout_ms) : ms;
}

static enum step_result attempt_limits(struct attempt *a)
{
    struct req *r = a->req;
    struct permit_path classed, *path = &r->limits;
    struct permit_refusal why;
    enum permit_taken taken;
    struct bound bound;

    if (r->limits.n == 0 || PLANTED(limits_ignored)) {
        return STEP_NEXT;
    }
    if (!rate_bound(a, &bound)) {
        return STEP_WAIT;
    }
    if (a->candidate.provider->spec.shares.n > 0) {
        path = &classed;
        if (!attempt_classify(a, path)) {
            return STEP_REFUSED;
        }
    }
    a->permits.cb = attempt_permitted;
    a->permits.reopen = attempt_reopen;
    a->permits.owner = a;
    attempt_limits_queue(a);
    if (gov_join_may_help(&r->limits)) {
        const struct gov_reserve q = attempt_reserve_request(a);
        gov_join(a->worker->gov, &q, &r->caller.attribution, &r->limits, &bound);
    }
    taken = permit_hold_take(gov_permits(a->worker->gov), &a->permits, path, &bound,
                             attempt_park_ms(a), &why);
    if (a->call->queue != NULL) {
        (void)call_queue_end_turn(a->call);
    }
    switch (taken) {
    case PERMIT_TAKEN:
        return STEP_NEXT;
    case PERMIT_PARKED:
        return attempt_limits_wait(a);
    case PERMIT_REFUSED:
        attempt_limits_refuse(a, &why);
        return STEP_REFUSED;
    }
    UNREACHABLE();
}

void attempt_limits_cancel(struct attempt *a)
{
    if (a->permits.step == HOLD_PARKED) { /* Otherwise it waits for its bound. */
        permit_hold_cancel(&a->permits);
        attempt_limits_unpark(&a->permits);
        call_queue_leave(a->call);
    }
}

const struct attempt_step attempt_limits_step = {"limits", .run = attempt_limits,
                                                 .cancel = attempt_limits_cancel};

/* --- during a wait for money --- */

void attempt_limits_return(struct attempt *a)
{
    a->permits.is_returned |= a->permits.step == HOLD_TAKEN;
    permit_hold_end(&a->permits, NULL);
}

static void attempt_on_retaken(void *owner, const struct permit_refusal *why)
{
    struct attempt *a = owner;

    attempt_limits_unpark(&a->permits);
    a->is_withdrawn = why != NULL;
    attempt_resume(a, why != NULL ? STEP_REFUSED : STEP_AGAIN);
}

/* It has had its turn, so it passes the queues. If others have the permits now, it must not wait
 * for them in the budget's line, and begins anew. */
enum step_result attempt_limits_retake(struct attempt *a)
{
    struct permit_hold *h = &a->permits;
    struct permit_refusal why;
    enum permit_taken taken;

    h->is_returned = false;
    h->cb = attempt_on_retaken;
    h->queues = QUEUES_NONE;
    h->queue_ms = 0;
    h->turn = NULL;
    taken = permit_hold_ask(h, attempt_park_ms(a), &why);
    if (taken == PERMIT_PARKED) {
        return req_wait(a->req, REQ_WAIT_RATE_LIMIT);
    }
    a->is_withdrawn = taken == PERMIT_REFUSED;
    return a->is_withdrawn ? STEP_REFUSED : STEP_NEXT;
}

/* --- errors --- */

static void attempt_limit_extra(struct req *r, const struct permit_refusal *why,
                                struct req_error *e)
{
    struct jsonw w;
    struct buf b;

    buf_init(&b, 2048);
    jsonw_init(&w, &b);
    jsonw_obj(&w);
    jsonw_kstr(&w, "name", why->name);
    jsonw_kstr(&w, "rate", permit_meter_name(why->meter));
    jsonw_ki64(&w, "limit", why->limit);
    jsonw_obj_end(&w);
    /* Strip the braces. */
    e->extra = arena_strdup(r->arena, slice_of(b.p + 1, b.n - 2));
    buf_deinit(&b);
}

/* Adds jitter, so that refused clients do not all come back at once. It depends only on the
 * caller, so that every node gives the same answer. */
static int64_t attempt_retry_s(struct req *r, const struct permit_refusal *why)
{
    const struct view_facts *f = &r->caller.attribution;
    const uint64_t caller =
        slice_hash(f->session, slice_hash(f->user, slice_hash(r->caller.key->id, 0)));
    const bool is_retried = why->retry_ms < (uint64_t)RETRY_WORTH_S_MAX * 1000;
    const uint64_t ms = why->retry_ms + (is_retried ? why->retry_ms * (caller % 100) / 1000 : 0);
    const int64_t s = (int64_t)(ms / 1000) + 1;

    /* The message must agree with the header, which rounds a whole minute down. */
    return why->retry_ms < RETRY_MINUTE_MS && s > RETRY_AFTER_S_MAX ? RETRY_AFTER_S_MAX : s;
}

/* A floor that is used up says nothing about the limit, so another node may admit the request. */
static bool attempt_limits_lack_leader(const struct permit_refusal *why)
{
    return why->undecided || why->degraded;
}

/* Another provider may have room on this node, but the caller's own limits apply to all. */
static struct req_error attempt_limits_undecided(struct req *r, const struct permit_refusal *why)
{
    struct req_error e = refusal_error(
        r, 503, "budget_unavailable",
        "The %s %s cannot be checked: the cluster has no leader or did not respond in time. "
        "Retry, if possible on another node.",
        why->owner == KIND_LIMIT ? "limit" : "rate limit of the provider", why->name);

    if (why->cause != NULL) {
        e.message = arena_printf(r->arena, "The limit %s has ended, and cannot be made again. %s",
                                 why->name, why->cause);
    }
    e.try_next = why->owner != KIND_LIMIT || why->of_class != NULL;
    e.is_final = !e.try_next;
    e.should_retry = 1;
    e.retry_after_s = 1;
    attempt_limit_extra(r, why, &e);
    return e;
}

/* A learned limit is the vendor's, and what a lone node gets is not one field. */
static const char *attempt_limits_cure(const struct req *r, const struct permit_refusal *why)
{
    const i128 rate = cure_round(why->limit + i128_max(why->limit, (i128)2 * why->asked), 1);
    struct slice name = slice_str(why->name);
    const char *command;

    if (why->owner == KIND_MODEL || why->degraded || rate > RATES_MAX) {
        return "";
    }
    name.n = slice_find(name, '/'); /* One value of a limit with `each` has no rate of its own. */
    command = cure_set(r->arena, kind_name(why->owner), name,
                       arena_printf(r->arena, "%s=%s", permit_meter_name(why->meter),
                                    arena_u64(r->arena, (uint64_t)rate)));
    return why->owner == KIND_LIMIT && why->of_class == NULL
               ? key_cure_by_admin(r, command)
               : key_cure_of_target(r, "If the vendor allows that much, an admin", command);
}

struct req_error attempt_limits_error(struct req *r, const struct permit_refusal *why)
{
    bool busy = why->meter == METER_CONCURRENCY,
         provider = why->owner != KIND_LIMIT || why->of_class != NULL;
    const char *rate = permit_meter_name(why->meter);
    const char *owner = provider ? "provider" : "limit";
    const char *code = provider ? "upstream_rate_limited" : "rate_limit_exceeded";
    /* A learned limit is the vendor's. */
    const char *raise = why->owner == KIND_MODEL
                            ? ""
                            : arena_printf(r->arena, ", or ask your operator to raise %s", rate);
    struct req_error e;

    if (attempt_limits_lack_leader(why)) {
        return attempt_limits_undecided(r, why);
    }
    if (why->limit == 0) {
        e = refusal_error(r, 429, code, "The %s %s blocks all requests (%s: 0). Ask your operator.",
                          owner, why->name, rate);
    } else if (why->too_large) {
        e = refusal_error(r, 429, code,
                          "The %s %s allows %lld %s, but this request may use %lld, so it will "
                          "never be admitted.",
                          owner, why->name, (long long)why->limit, rate, (long long)why->asked);
    } else if (why->degraded) {
        e = refusal_error(r, 429, busy && !provider ? "concurrency_exceeded" : code,
                          "This node has no contact with a quorum, and has used what the %s %s "
                          "allows it alone (%s: %lld for the cluster). Retry later, if possible "
                          "on another node.",
                          owner, why->name, rate, (long long)why->limit);
    } else if (provider) {
        e = refusal_error(r, 429, code,
                          "The provider %s has reached its rate limit (%s: %lld). Retry later%s.",
                          why->name, rate, (long long)why->limit, raise);
    } else {
        e = refusal_error(r, 429, busy ? "concurrency_exceeded" : code,
                          "That is the limit %s. Retry later%s.", why->name, raise);
    }
    e.cure = attempt_limits_cure(r, why);
    e.try_next = provider;
    e.unusable = provider && why->too_large; /* Another target may be worth a retry. */
    e.should_retry = !why->too_large;
    if (!why->too_large) {
        e.retry_after_s = attempt_retry_s(r, why);
    }
    if (why->limit > 0) {
        e.message =
            arena_printf(r->arena, "%s %s", headline_of_limit(r, why, e.retry_after_s), e.message);
    }
    if (!why->too_large && !provider && !busy) {
        const struct permit_view reached = {.name = arena_slice(r->arena, slice_str(why->name)),
                                            .meter = why->meter,
                                            .limit = why->limit,
                                            .remaining = why->remaining,
                                            .reset_ms = why->retry_ms};
        e.rate_limit = arena_dup(r->arena, &reached, sizeof reached);
    }
    attempt_limit_extra(r, why, &e);
    return e;
}

static const char *attempt_share_message(const struct attempt *a, const struct permit_refusal *why)
{
    struct req *r = a->req;
    const struct spec_share *share = view_share_find(a->candidate.provider, r->caller.key);
    const int64_t lowered = attempt_lowered(r, share);
    const char *who = lowered > 0
                          ? arena_printf(r->arena, "priority %d", (int)lowered)
                          : arena_printf(r->arena, "the share %.*s", SLICE_FMT(share->name));

    return arena_printf(
        r->arena,
        "%s The provider %.*s has no capacity left for %s (%s: %lld for all shares). Retry later.",
        headline_of_limit(r, why, 0), SLICE_FMT(a->candidate.provider->name), who,
        permit_meter_name(why->meter), (long long)why->limit);
}

void attempt_limits_refuse(struct attempt *a, const struct permit_refusal *why)
{
    struct req_error e;

    if (a->req != NULL) {
        e = attempt_limits_error(a->req, why);
        if (why->too_large && why->limit > 0) {
            e.message = arena_printf(a->req->arena, "%s %s", e.message, rate_bound_advice(a, why));
        }
        if (attempt_limits_lack_leader(why)) {
            refusal_set(a, &e);
            return;
        }
        if (!e.try_next) {
            e.try_next = view_limit_is_of_target(
                a->req->view, a->req->caller.key, &a->req->caller.attribution,
                a->candidate.provider->name, a->candidate.model, slice_str(why->name));
        }
        /* A request that queued before the provider had shares has a class, but no share. */
        if (why->of_class != NULL && a->candidate.provider->spec.shares.n > 0) {
            e.message = attempt_share_message(a, why);
        }
        if (why->of_class != NULL) {
            atomic_fetch_add(
                a->terms.has_fallback ? &why->of_class->spilled : &why->of_class->rejected, 1);
        }
        refusal_set(a, &e);
    }
}

enum step_result attempt_limits_renew(struct attempt *a)
{
    struct permit_refusal late;

    if (a->permits.estimate.requested > 0 || a->admission.lowered_for != NULL) {
        admission_count_limit(&a->admission, admission_sent_limit(&a->admission),
                              &a->permits.estimate);
    }
    if (!permit_hold_renew(&a->permits, &late)) {
        attempt_limits_refuse(a, &late);
        return STEP_REFUSED;
    }
    return STEP_NEXT;
}

void attempt_limits_end(struct attempt *a, enum attempt_charge charge, const struct bound *cost)
{
    if (charge == CHARGE_NOTHING) {
        a->permits.estimate.is_kept = false;
    }
    if (charge == CHARGE_USAGE) {
        a->permits.estimate.is_set = false;
    } else if (a->permits.estimate.is_set) {
        rate_bound_observe(a);
    }
    permit_hold_end(&a->permits, cost);
}

void attempt_limits_learn(struct attempt *a)
{
    static_assert(METER_TOKENS_SECOND == 4 * PROVIDER_TOKENS &&
                      METER_OUTPUT_DAY == 4 * PROVIDER_OUTPUT + PROVIDER_DAY,
                  "the meters are units by windows in the same order");
    struct provider_limit limits[PROVIDER_LIMITS_MAX];
    const struct view_provider *p = a->candidate.provider;
    size_t n;

    if (!p->spec.learn_limits || a->byok || upstream_has_error(&a->upstream) ||
        a->upstream.fetch == NULL) {
        return;
    }
    n = provider_limits(&a->upstream.headers, limits);
    for (size_t i = 0; i < n; i++) {
        gov_limit_told(a->worker->gov, a->view, p, a->candidate.model,
                       (enum meter)(4 * (int)limits[i].of + (int)limits[i].window),
                       limits[i].limit);
    }
}

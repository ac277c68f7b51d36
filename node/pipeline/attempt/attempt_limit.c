/* Rate limits of an attempt, and what is said when one is reached (CONTRACT.md). */
#include "node/pipeline/request/attempt.h"

#include <assert.h>

#include "base/check.h"
#include "base/json.h"

#define LIMIT_OUTPUT_GUESS 1024 /* Tokens, where nothing bounds the output: settled truthfully. */

static int64_t attempt_known(int64_t bound, int64_t guess)
{
    return bound >= 0 ? bound : guess;
}

static void attempt_permitted(void *owner, const struct permit_refusal *why)
{
    struct attempt *a = owner;

    if (why != NULL) {
        (void)attempt_limited(a, why);
    }
    attempt_resume(a, why != NULL ? STEP_REFUSED : STEP_ON);
}

/* The last one that may answer is worth waiting for, where its provider says so. */
static void attempt_line(struct attempt *a)
{
    const struct req *r = a->req;
    struct slice team = r->key->spec.team;

    if (a->candidate.provider->spec.queue_ms > 0 && r->next_candidate + 1 >= r->plan.n) {
        a->permits.queue_ms = a->candidate.provider->spec.queue_ms;
        a->permits.team = slice_hash(team.n > 0 ? team : r->key->id, 0);
    }
}

enum step_next attempt_limits(struct attempt *a)
{
    struct req *r = a->req;
    int64_t outputs = a->facts->n > 1 ? (a->facts->n > 1024 ? 1024 : a->facts->n) : 1;
    int64_t output = attempt_known(a->output_bound, LIMIT_OUTPUT_GUESS);
    uint64_t park_ms =
        r->timeout_ms > 0 && r->timeout_ms < PERMIT_PARK_MS ? r->timeout_ms : PERMIT_PARK_MS;
    struct permit_refusal why;
    struct bound bound;

    if (r->limits.n == 0) {
        return STEP_ON;
    }
    attempt_bound_set(&bound, 0, attempt_known(a->prompt_bound, 0),
                      outputs * (output < (1ll << 40) ? output : 1ll << 40));
    a->permits.cb = attempt_permitted;
    a->permits.owner = a;
    attempt_line(a);
    switch (permit_hold_take(gov_permits(a->worker->gov), &a->permits, &r->limits, &bound, park_ms,
                             &why)) {
    case PERMIT_TAKEN:
        return STEP_ON;
    case PERMIT_PARKED:
        return STEP_WAIT;
    case PERMIT_REFUSED:
        (void)attempt_limited(a, &why);
        return STEP_REFUSED;
    }
    UNREACHABLE();
}

void attempt_limits_leave(struct attempt *a)
{
    permit_hold_cancel(&a->permits);
}

void attempt_limits_end(struct attempt *a)
{
    permit_hold_end(&a->permits, NULL);
}

static void attempt_limit_extra(struct req *r, const struct permit_refusal *why)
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
    r->last.extra = arena_strdup(r->arena, slice_of(b.p + 1, b.n - 2)); /* Without the braces. */
    buf_deinit(&b);
}

/* A little apart from each other, so that those who are told the same do not come back together. */
static int64_t attempt_retry_s(struct attempt *a, const struct permit_refusal *why)
{
    uint64_t ms = why->retry_ms + rng_below(&a->worker->rng, why->retry_ms / 10 + 1);

    return (int64_t)(ms / 1000) + 1;
}

bool attempt_limited(struct attempt *a, const struct permit_refusal *why)
{
    bool busy = why->meter == METER_CONCURRENCY, provider = why->owner != KIND_LIMIT;
    const char *rate = permit_meter_name(why->meter);

    if (a->req == NULL) {
        return false;
    }
    if (provider) {
        attempt_error(a, 429, "upstream_rate_limited",
                      "The provider %s takes no more now (%s: %lld).", why->name, rate,
                      (long long)why->limit);
    } else if (why->limit == 0) {
        attempt_error(a, 429, "rate_limit_exceeded", "The limit %s admits nothing (%s: 0).",
                      why->name, rate);
    } else if (why->too_large) {
        attempt_error(a, 429, "rate_limit_exceeded",
                      "The limit %s admits %lld %s, and this request may use %lld; lower its "
                      "output bound or its length.",
                      why->name, (long long)why->limit, rate, (long long)why->asked);
    } else if (busy) {
        attempt_error(a, 429, "concurrency_exceeded",
                      "The limit %s admits %lld requests at once, and they are under way.",
                      why->name, (long long)why->limit);
    } else {
        attempt_error(a, 429, "rate_limit_exceeded", "The limit %s is reached (%s: %lld)%s.",
                      why->name, rate, (long long)why->limit,
                      why->unconnected ? "; this node has no contact with a quorum and admits its "
                                         "own part only"
                                       : "");
    }
    a->req->last.elsewhere = provider;
    a->req->last.should_retry = !why->too_large;
    if (!why->too_large) {
        a->req->last.retry_after_s = attempt_retry_s(a, why);
    }
    attempt_limit_extra(a->req, why);
    return provider;
}

void attempt_learn(struct attempt *a)
{
    static_assert(METER_TOKENS_SECOND == 4 * PROVIDER_TOKENS &&
                      METER_OUTPUT_DAY == 4 * PROVIDER_OUTPUT + PROVIDER_DAY,
                  "the meters are units by windows in the same order");
    struct provider_limit limits[PROVIDER_LIMITS_MAX];
    const struct view_provider *p = a->candidate.provider;
    size_t n;

    if (!p->spec.learn_limits || a->own_key || a->verdict != PROVIDER_OK || a->fetch == NULL) {
        return;
    }
    n = provider_limits(&a->up_headers, limits);
    for (size_t i = 0; i < n; i++) {
        gov_limit_told(a->worker->gov, a->view, p, a->candidate.model,
                       (enum meter)(4 * (int)limits[i].of + (int)limits[i].window),
                       limits[i].limit);
    }
}

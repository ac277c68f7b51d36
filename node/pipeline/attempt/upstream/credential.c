#include "node/pipeline/attempt/upstream/credential.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/http/date.h"
#include "base/net/wakeup.h"
#include "node/pipeline/attempt/failover/issuer.h"
#include "node/pipeline/attempt/upstream/affinity.h"
#include "node/pipeline/attempt/upstream/upstream_health.h"

#define TOKEN_WAIT_MS            5000 /* For the first token of a new credential. */
#define RATE_LIMITED_COOLDOWN_MS 5000 /* For a 429 without Retry-After. */
#define CLOCK_SKEW_MS            120000
#define TURN_SLOTS               1024

/* Each provider has its own round-robin position, by the hash of its name. With a common one, two
 * providers that are called alternately would each use only every other credential. */
static _Thread_local uint32_t credential_turns[TURN_SLOTS];

/* A bit for each credential. */
struct credential_sets {
    uint32_t unusable, resting, failing;
    int trial;   /* One of those that are out, which the attempt should try; or -1. */
    int soonest; /* The resting one that recovers first; or -1. */
};

static struct credential_sets credential_sort(const struct attempt *a, bool may_try)
{
    const struct view_provider *p = a->candidate.provider;
    struct credential_sets sets = {.trial = -1, .soonest = -1};
    uint64_t soonest_us = UINT64_MAX;

    for (int i = 0; i < (int)p->n_passes; i++) {
        const struct health_standing s = attempt_health_of_credential(a, p->passes[i]);

        if (p->passes[i]->broken != NULL) {
            sets.unusable |= 1u << i;
        } else if (s.is_due && may_try && sets.trial < 0 &&
                   attempt_health_claim_credential(a, p->passes[i])) {
            sets.trial = i;
        } else if (s.way == HEALTH_COOLING) {
            sets.resting |= 1u << i;
            sets.soonest = s.cool_until_us < soonest_us ? i : sets.soonest;
            soonest_us = MIN(soonest_us, s.cool_until_us);
        } else if (s.way != HEALTH_FINE && !route_ignores_silence(&a->candidate)) {
            sets.failing |= 1u << i;
        }
    }
    if ((size_t)__builtin_popcount(sets.unusable | sets.resting | sets.failing) == p->n_passes) {
        sets.failing = 0;
    }
    return sets;
}

/* Returns the position from which to search for a usable credential. */
static size_t credential_first(struct attempt *a, const struct credential_sets *sets)
{
    const struct view_provider *p = a->candidate.provider;
    int best;

    if (a->credential.tried == 0 && a->credential.issuer >= 0) {
        return (size_t)a->credential.issuer;
    }
    /* Stored objects stay in one account for as long as it works, so that lists are complete. */
    if (attempt_is_free(a) || a->call->first_account) {
        return 0;
    }
    if (sets->trial >= 0) {
        return (size_t)sets->trial;
    }
    best = attempt_affinity_credential(a, a->credential.tried | sets->unusable | sets->resting |
                                              sets->failing);
    return best >= 0 ? (size_t)best : credential_turns[slice_hash(p->name, 0) % TURN_SLOTS]++;
}

static void credential_pick(struct attempt *a)
{
    const struct view_provider *p = a->candidate.provider;
    /* A request that needs one account keeps it, even if it is failing. */
    const bool is_bound = attempt_is_free(a) || a->call->first_account ||
                          (a->credential.tried == 0 && a->credential.issuer >= 0);
    const struct credential_sets sets =
        credential_sort(a, a->credential.tried == 0 && a->call->object == NULL);
    const uint32_t skipped =
        a->credential.tried | sets.unusable | sets.resting | (is_bound ? 0 : sets.failing);
    const size_t from = credential_first(a, &sets);
    /* If all are resting, use the one that recovers first, but try no other after it. */
    int best = a->credential.tried == 0 ? sets.soonest : -1;

    a->credential.current = NULL;
    /* Other credentials may not see it. */
    if (a->call->object != NULL && a->credential.tried == 0) {
        a->credential.current =
            credential_of_account(p->passes, p->n_passes, a->call->object->account);
        a->credential.tried = UINT32_MAX;
        for (size_t i = 0; i < p->n_passes && !a->call->object_account_only; i++) {
            if (p->passes[i] == a->credential.current) { /* Allow the others as fallbacks. */
                a->credential.tried = 1u << i;
            }
        }
        return;
    }
    for (size_t i = 0; i < p->n_passes; i++) {
        if ((skipped >> (from + i) % p->n_passes & 1) == 0) {
            best = (int)((from + i) % p->n_passes);
            break;
        }
    }
    a->credential.is_trial = best >= 0 && best == sets.trial;
    if (best >= 0) {
        a->credential.tried |= 1u << best;
        a->credential.current = p->passes[best];
    }
}

static bool credential_wait_is_over(const struct attempt *a)
{
    char why[CREDENTIAL_ERROR_BYTES];

    credential_get_error(a->credential.current, why);
    return why[0] != 0 || loop_now_ms(a->worker->loop) >= a->credential.until_ms;
}

static void credential_on_timer(struct timer *t)
{
    struct attempt *a = CONTAINER_OF(t, struct attempt, credential.timer);

    if (atomic_load(&a->credential.current->ready) || credential_wait_is_over(a)) {
        attempt_resume(a, STEP_NEXT);
    } else {
        wakeup_wait(t, a->credential.until_ms);
    }
}

static enum step_result credential_await(struct attempt *a)
{
    const struct view_provider *p = a->candidate.provider;

    if (!p->waits || p->trouble != NULL || a->credential.current == NULL ||
        atomic_load(&a->credential.current->ready)) {
        return STEP_NEXT;
    }
    a->credential.until_ms = loop_now_ms(a->worker->loop) + TOKEN_WAIT_MS;
    timer_init(&a->credential.timer, a->worker->loop, credential_on_timer);
    wakeup_wait(&a->credential.timer, WAKEUP_NOW);
    return STEP_WAIT;
}

static enum step_result credential_find_issuer(struct attempt *a)
{
    a->credential.issuer = attempt_reasoning_credential(a);
    return STEP_NEXT;
}

static enum step_result credential_take(struct attempt *a)
{
    const struct view_provider *p = a->candidate.provider;

    if (!a->byok && p->n_passes == 1) {
        a->credential.current = p->passes[0];
    } else if (!a->byok && p->n_passes > 1) {
        credential_pick(a);
    }
    if (attempt_reasoning_is_present(a)) {
        return attempt_borrow(a, attempt_reasoning_begin, credential_await);
    }
    return attempt_reasoning_begin(a) == STEP_NEXT ? credential_await(a) : STEP_REFUSED;
}

static enum step_result credential_choose(struct attempt *a)
{
    a->credential.issuer =
        a->call->issuer != NULL ? issuer_credential(a->call, a->candidate.provider) : -1;
    return a->credential.issuer < 0 && !a->byok && a->candidate.provider->n_passes > 1 &&
                   attempt_reasoning_is_present(a)
               ? attempt_borrow(a, credential_find_issuer, credential_take)
               : credential_take(a);
}

static void credential_cancel(struct attempt *a)
{
    if (timer_is_running(&a->credential.timer)) { /* Otherwise it may not be initialized. */
        timer_stop(&a->credential.timer);
    }
}

const struct attempt_step attempt_credential_step = {"credential", .run = credential_choose,
                                                     .cancel = credential_cancel};

bool attempt_credential_grant(struct attempt *a)
{
    if (credential_get(a->credential.current, loop_wall_ms(a->worker->loop), &a->arena,
                       &a->credential.grant)) {
        a->credential.secret = a->credential.current->kind == CREDENTIAL_AWS
                                   ? a->credential.grant.aws.session
                                   : a->credential.grant.token;
        return true;
    }
    return false;
}

bool attempt_credential_load(struct attempt *a)
{
    char why[CREDENTIAL_ERROR_BYTES];

    if (attempt_credential_grant(a)) {
        return true;
    }
    credential_get_error(a->credential.current, why);
    attempt_upstream_error(a, 502, "upstream_auth", "%s",
                           why[0] != 0 ? why : "its identity service has not responded yet");
    a->call->last_error.try_next = true;
    return false;
}

struct slice attempt_secret(const struct attempt *a)
{
    return a->byok ? a->req->caller.vendor_key : a->credential.secret;
}

/* --- when the provider rejects it --- */

static void credential_reject(struct attempt *a, struct credential *c, int status,
                              enum incident_cause cause)
{
    atomic_store(&c->refused, status);
    attempt_health_of_account(a, c, HEALTH_EJECT, cause);
}

void attempt_credential_on_head(struct attempt *a)
{
    struct credential *current = a->credential.current;

    if (upstream_has_error(&a->upstream)) {
        return;
    }
    if (a->call != NULL && (a->call->plan.affinity.key | a->call->plan.affinity.sticky |
                            a->call->plan.affinity.placement) != 0) {
        attempt_affinity_remember(a);
    }
    if (a->call != NULL && a->call->issuer != NULL) {
        attempt_issuer_accepted(a);
    }
    if (a->credential.suspect != NULL) {
        credential_reject(a, a->credential.suspect, 403, INCIDENT_CREDENTIAL);
    }
    if (current == NULL) {
        return;
    }
    if (a->candidate.provider->n_passes > 1 && !attempt_is_free(a)) {
        atomic_store_explicit(&current->served_us, loop_now_us(a->worker->loop),
                              memory_order_relaxed);
    }
    if (atomic_load_explicit(&current->refused, memory_order_relaxed) != 0) {
        attempt_health_of_account(a, current, HEALTH_ANSWER, INCIDENT_NONE);
        if (attempt_health_of_credential(a, current).way != HEALTH_COOLING) {
            atomic_store(&current->refused, 0);
        }
    }
}

/* An AWS signature is valid for a few minutes only. Returns true if the clocks differ, in which
 * case the next signature uses the provider's time. */
static bool credential_fix_skew(struct attempt *a)
{
    int64_t now_ms = loop_wall_ms(a->worker->loop), there_ms, skew_ms;

    if (a->credential.signed_again || a->credential.current->kind != CREDENTIAL_AWS ||
        a->upstream.claim != VERDICT_NO_ACCESS ||
        http_date_parse(slice_trim(headers_get(&a->upstream.headers, "date")), now_ms, &there_ms) !=
            0) {
        return false;
    }
    skew_ms = there_ms - now_ms;
    if (llabs(skew_ms - atomic_load(&a->credential.current->skew_ms)) < CLOCK_SKEW_MS) {
        return false;
    }
    a->credential.signed_again = true;
    atomic_store(&a->credential.current->skew_ms, skew_ms);
    return true;
}

static void credential_on_rejected(struct attempt *a)
{
    int64_t ms = provider_retry_after_ms(&a->upstream.headers, loop_wall_ms(a->worker->loop));
    const uint64_t account = attempt_health_account(a->candidate.provider, a->credential.current);

    if (credential_needs_refresh(a->credential.current) &&
        (a->upstream.claim == VERDICT_BAD_CREDENTIAL ||
         a->credential.current->kind == CREDENTIAL_AWS)) {
        atomic_store(&a->credential.current->stale, true);
    }
    if (a->upstream.claim == VERDICT_NO_ACCESS) {
        a->credential.suspect = a->credential.current;
    } else if (a->upstream.claim != VERDICT_RATE_LIMITED) {
        credential_reject(a, a->credential.current, a->upstream.status,
                          a->upstream.claim == VERDICT_NO_FUNDS ? INCIDENT_QUOTA
                                                                : INCIDENT_CREDENTIAL);
    } else if (account != 0) {
        attempt_health_pause(a, account, ms > 0 ? ms : RATE_LIMITED_COOLDOWN_MS);
    }
}

/* Sends the request with the current credential, or goes back to @before if it is unusable. */
static bool credential_resend(struct attempt *a, struct credential *before)
{
    if (a->credential.current == NULL || !attempt_credential_load(a) ||
        attempt_reasoning_fit(a) != STEP_NEXT) {
        a->credential.current = before;
        return false;
    }
    attempt_send_again(a);
    return true;
}

bool attempt_credential_switch(struct attempt *a)
{
    struct credential *before = a->credential.current;

    if (before == NULL || a->candidate.provider->n_passes == 1) {
        return false;
    }
    credential_pick(a);
    return credential_resend(a, before);
}

/* A drill says nothing about credentials. */
static bool credential_may_retry(const struct attempt *a)
{
    return a->credential.current != NULL && a->sm.state == ATTEMPT_PEEKING && a->req != NULL &&
           a->candidate.provider->spec.drill.until_ms <= loop_cluster_ms(a->worker->loop);
}

static void credential_on_renewal_timer(struct timer *t)
{
    struct attempt *a = CONTAINER_OF(t, struct attempt, upstream.timer);
    const int rv = credential_renewal_poll(&a->credential.renewal, loop_now_ms(a->worker->loop));

    if (rv == Q_EAGAIN) {
        wakeup_wait(t, a->credential.renewal.until_ms);
        return;
    }
    a->upstream.delayed = false;
    if (rv != 0 || !credential_resend(a, a->credential.current)) {
        a->credential.on_not_renewed(a);
    }
}

/* AWS reports an expired or revoked session with 403. */
static bool credential_token_is_rejected(const struct attempt *a)
{
    const struct slice body = a->upstream.error_body;

    return a->upstream.claim == VERDICT_BAD_CREDENTIAL ||
           (a->upstream.claim == VERDICT_NO_ACCESS &&
            a->credential.current->kind == CREDENTIAL_AWS &&
            slice_search(body, SLICE("security token")) < body.n);
}

bool attempt_credential_renew(struct attempt *a, void (*otherwise)(struct attempt *a))
{
    a->upstream.delayed = false; /* A timeout may have ended the wait. */
    if (!credential_may_retry(a) || a->upstream.probe_bill != NULL ||
        upstream_must_stay(&a->upstream) || !credential_token_is_rejected(a) ||
        !credential_renewal_begin(&a->credential.renewal, a->credential.current,
                                  a->credential.grant.version, loop_now_ms(a->worker->loop))) {
        return false;
    }
    a->credential.on_not_renewed = otherwise;
    a->upstream.delayed = true; /* If the client leaves meanwhile, nothing is charged. */
    timer_stop(&a->upstream.timer);
    timer_init(&a->upstream.timer, a->worker->loop, credential_on_renewal_timer);
    wakeup_wait(&a->upstream.timer, WAKEUP_NOW);
    return true;
}

bool attempt_credential_has_other(const struct attempt *a)
{
    const size_t n = a->candidate.provider->n_passes;

    if (!credential_may_retry(a) || a->upstream.status < 400 || n == 1 ||
        (size_t)__builtin_popcount(a->credential.tried) >= n) {
        return false;
    }
    if (a->upstream.claim != VERDICT_INVALID) {
        return a->upstream.claim == VERDICT_NO_ACCESS;
    }
    /* Stored objects belong to one account. */
    return !a->credential.was_rejected && a->call->object == NULL && !a->call->first_account &&
           !(attempt_is_free(a) && attempt_is_passthrough(a));
}

static bool credential_retry_rejected(struct attempt *a)
{
    if (upstream_must_stay(&a->upstream) || a->upstream.listed_error ||
        !attempt_credential_has_other(a)) {
        return false;
    }
    a->credential.was_rejected = true;
    record_why(a->req->record, "One credential of %.*s got status %d%s.",
               SLICE_FMT(a->candidate.provider->name), a->upstream.status, attempt_error_quote(a));
    return attempt_credential_switch(a);
}

bool attempt_credential_retry(struct attempt *a)
{
    struct credential *refused = a->credential.current;

    if (a->upstream.claim == VERDICT_INVALID) {
        return credential_retry_rejected(a);
    }
    if (!credential_may_retry(a) || a->upstream.probe_bill != NULL ||
        !verdict_has(a->upstream.claim, VERDICT_IS_KEY)) {
        return false;
    }
    if (credential_fix_skew(a)) {
        return credential_resend(a, refused);
    }
    credential_on_rejected(a);
    if (a->upstream.claim == VERDICT_RATE_LIMITED && a->candidate.provider->n_passes > 1) {
        attempt_keep_rate_limit(a);
    }
    return !upstream_must_stay(&a->upstream) && attempt_credential_switch(a);
}

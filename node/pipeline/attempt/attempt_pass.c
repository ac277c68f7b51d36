/* Credentials: requests take turns, and one that the provider refuses rests while others serve.
 *
 *   401, out of credit, "too many requests"   rests at once
 *   403                                       is of the credential if another one is taken; else of
 *                                             the request
 * Before a client has seen anything the next one is tried, within the same attempt. */
#include <stdlib.h>

#include "base/check.h"
#include "base/http/date.h"
#include "node/pipeline/request/attempt.h"

#define PASS_WAIT_MS 5000 /* For a token, after a start or a change. */
#define PASS_LOOK_MS 20
#define PASS_BUSY_S  5 /* "Too many requests", which does not say for how long. */
#define PASS_SKEW_MS 120000

static void attempt_pass_choose(struct attempt *a)
{
    const struct view_provider *p = a->candidate.provider;
    uint64_t now_us = loop_now_us(a->worker->loop);
    /* What a provider keeps stays in one account while that works, so that lists are whole. */
    size_t from = a->keeps || a->req->job != JOB_NONE ? 0 : a->worker->turns++, best = p->n_passes;

    a->pass = NULL;
    if (a->req->kept != NULL && a->passes_tried == 0) { /* Other keys may be of other accounts. */
        a->pass = pass_of_account(p->passes, p->n_passes, a->req->kept->account);
        a->passes_tried = UINT32_MAX;
        for (size_t i = 0; i < p->n_passes && a->req->files == NULL && !a->req->facts->files; i++) {
            if (p->passes[i] == a->pass) { /* A conversation may try the others, too. */
                a->passes_tried = 1u << i;
            }
        }
        return;
    }
    for (size_t i = 0; i < p->n_passes; i++) {
        size_t at = (from + i) % p->n_passes;
        struct pass *q = p->passes[at];
        if ((a->passes_tried >> at & 1) != 0 || q->broken != NULL) {
            continue;
        }
        if (!pass_rests(q, now_us)) {
            best = at;
            break;
        }
        /* All rest: the one that has rested most, but no further one after it. */
        if (a->passes_tried == 0 &&
            (best == p->n_passes ||
             atomic_load(&q->rest_us) < atomic_load(&p->passes[best]->rest_us))) {
            best = at;
        }
    }
    if (best < p->n_passes) {
        a->passes_tried |= 1u << best;
        a->pass = p->passes[best];
    }
}

static bool attempt_pass_is_late(const struct attempt *a)
{
    char why[PASS_WHY_BYTES];

    pass_why(a->pass, why);
    return why[0] != 0 || loop_now_ms(a->worker->loop) >= a->pass_until_ms;
}

static void attempt_pass_look(struct timer *t)
{
    struct attempt *a = CONTAINER_OF(t, struct attempt, sim_timer);

    if (atomic_load(&a->pass->ready) || attempt_pass_is_late(a)) {
        attempt_resume(a, STEP_ON);
    } else {
        timer_start(t, PASS_LOOK_MS);
    }
}

enum step_next attempt_pass(struct attempt *a)
{
    const struct view_provider *p = a->candidate.provider;

    if (a->own_key) {
        return STEP_ON;
    }
    if (p->n_passes == 1) {
        a->pass = p->passes[0];
    } else if (p->n_passes > 1) {
        attempt_pass_choose(a);
    }
    if (!p->waits || p->trouble != NULL || a->pass == NULL || atomic_load(&a->pass->ready)) {
        return STEP_ON;
    }
    a->pass_until_ms = loop_now_ms(a->worker->loop) + PASS_WAIT_MS;
    timer_init(&a->sim_timer, a->worker->loop, attempt_pass_look);
    timer_start(&a->sim_timer, PASS_LOOK_MS);
    return STEP_WAIT;
}

void attempt_pass_leave(struct attempt *a)
{
    timer_stop(&a->sim_timer);
}

bool attempt_pass_open(struct attempt *a)
{
    char why[PASS_WHY_BYTES];

    if (pass_take(a->pass, loop_wall_ms(a->worker->loop), &a->arena, &a->grant)) {
        a->secret = a->pass->kind == PASS_AWS ? a->grant.aws.session : a->grant.token;
        return true;
    }
    pass_why(a->pass, why);
    attempt_upstream_error(a, 502, "upstream_auth", "%s",
                           why[0] != 0 ? why : "its identity service has not answered yet");
    a->req->last.elsewhere = true;
    return false;
}

/* --- what the provider says of it --- */

void attempt_pass_heard(struct attempt *a)
{
    if (a->verdict != PROVIDER_OK) {
        return;
    }
    if (a->doubted != NULL) {
        pass_refuse(a->doubted, 403, loop_now_us(a->worker->loop), PASS_REST_US);
    }
    if (a->pass != NULL && atomic_load_explicit(&a->pass->refused, memory_order_relaxed) != 0) {
        atomic_store(&a->pass->refused, 0);
    }
}

/* A signature counts for minutes around its time. True: it is made anew by the other side's clock.
 */
static bool attempt_pass_is_skewed(struct attempt *a)
{
    int64_t now_ms = loop_wall_ms(a->worker->loop), there_ms, skew_ms;

    if (a->skewed || a->pass->kind != PASS_AWS || a->verdict != PROVIDER_FORBIDDEN ||
        http_date_parse(slice_trim(headers_get(&a->up_headers, "date")), now_ms, &there_ms) != 0) {
        return false;
    }
    skew_ms = there_ms - now_ms;
    if (llabs(skew_ms - atomic_load(&a->pass->skew_ms)) < PASS_SKEW_MS) {
        return false;
    }
    a->skewed = true;
    atomic_store(&a->pass->skew_ms, skew_ms);
    return true;
}

static void attempt_pass_refused(struct attempt *a)
{
    int64_t s = provider_retry_after_s(&a->up_headers, loop_wall_ms(a->worker->loop));
    uint64_t rest_us = PASS_REST_US;

    if (pass_is_renewed(a->pass) && (a->verdict == PROVIDER_AUTH || a->pass->kind == PASS_AWS)) {
        atomic_store(&a->pass->stale, true);
    }
    if (a->verdict == PROVIDER_FORBIDDEN) {
        a->doubted = a->pass;
        return;
    }
    if (a->verdict == PROVIDER_RATE_LIMITED) {
        rest_us = (uint64_t)(s > 0 ? s : PASS_BUSY_S) * 1000000;
    }
    pass_refuse(a->pass, a->status, loop_now_us(a->worker->loop), rest_us);
}

bool attempt_pass_next(struct attempt *a)
{
    struct pass *refused = a->pass;

    if (a->candidate.provider->spec.drill.until_ms > loop_wall_ms(a->worker->loop)) {
        return false; /* What is played says nothing of credentials. */
    }
    if (refused == NULL || a->sm.state != ATTEMPT_PEEKING || a->req == NULL ||
        (a->verdict != PROVIDER_AUTH && a->verdict != PROVIDER_FORBIDDEN &&
         a->verdict != PROVIDER_QUOTA && a->verdict != PROVIDER_RATE_LIMITED)) {
        return false;
    }
    if (!attempt_pass_is_skewed(a)) {
        attempt_pass_refused(a);
        if (a->candidate.provider->n_passes == 1) {
            return false;
        }
        attempt_pass_choose(a);
    }
    if (a->pass == NULL || !attempt_pass_open(a)) {
        a->pass = refused;
        return false;
    }
    chunkq_consume(&a->hold, a->hold.n_bytes);
    a->hold_cut = false;
    a->status = 0;
    sm_move(&a->sm, ATTEMPT_SENDING);
    attempt_send_now(a);
    return true;
}

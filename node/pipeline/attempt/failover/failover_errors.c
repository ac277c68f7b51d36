/* What a refusal or a failure means for its own target, and for the others of the call. */
#include "base/http/status_lists.h"
#include "node/llm/dialect/finish.h"
#include "node/llm/translate/response.h"
#include "node/pipeline/attempt/failover/failover.h"
#include "node/pipeline/attempt/failover/hedge.h"
#include "node/pipeline/attempt/failover/rejection.h"
#include "node/pipeline/call/queue.h"

#define FILTERED_LOOK_BYTES (16u << 10)

/* Returns the context window in tokens, or 0 if it is not known. */
static int64_t failover_context_window(const struct attempt *a, const struct candidate *c)
{
    const struct spec_model *m =
        view_model_find(a->view, c->provider->name, c->model, loop_cluster_ms(a->worker->loop));

    return m != NULL ? m->max_input_tokens : 0;
}

static bool failover_is_larger(const struct attempt *a, const struct candidate *c)
{
    int64_t own = failover_context_window(a, &a->candidate), other = failover_context_window(a, c);

    return own > 0 && other > 0 ? other > own : !slice_eq(c->model, a->candidate.model);
}

static bool failover_allows_filtered(const struct attempt *a)
{
    const struct view_route *route = a->candidate.route;

    return route != NULL && route->spec.filtered == SPEC_FILTERED_NEXT;
}

bool failover_is_blocked(const struct attempt *a)
{
    return a->upstream.claim == VERDICT_BLOCKED && !failover_allows_filtered(a);
}

static bool failover_route_lists(const struct view_route *route, int status, struct slice body)
{
    const struct spec_failover_on *on = &route->spec.failover_on;
    bool listed = false;

    for (size_t i = 0; i < on->n_statuses && !listed; i++) {
        listed = on->statuses[i] == status;
    }
    for (size_t i = 0; i < on->n_patterns && !listed; i++) {
        listed = error_matches(body, on->patterns[i]);
    }
    return listed;
}

bool failover_is_listed(const struct attempt *a, int status, struct slice body)
{
    const struct route_chain own = {a->candidate.route, a->candidate.outer};

    for (const struct route_chain *r = &own; a->req != NULL && r != NULL; r = r->outer) {
        if (r->route != NULL && failover_route_lists(r->route, status, body)) {
            return true;
        }
    }
    return false;
}

/* Routes and clients can list a target twice. */
static bool failover_repeats_timeout(const struct attempt *a, const struct candidate *c)
{
    return a->upstream.verdict.has_timed_out && c->provider == a->candidate.provider &&
           slice_eq(c->model, a->candidate.model) &&
           slice_eq(route_variant_of(c), route_variant_of(&a->candidate));
}

/* Whether @c may serve the request that the provider of @a has refused. */
static bool failover_may_help(const struct attempt *a, const struct candidate *c)
{
    enum verdict_outcome claim = a->upstream.claim;

    if (a->upstream.evidence == EVIDENCE_TOOLS_RAN || failover_repeats_timeout(a, c)) {
        return false;
    }
    if (a->call->plan.any_error && c->entry != a->candidate.entry) {
        return true;
    }
    if (claim == VERDICT_BLOCKED) {
        return failover_allows_filtered(a);
    }
    if (a->upstream.listed_error) {
        return true;
    }
    if (upstream_must_stay(&a->upstream)) {
        return false;
    }
    if (claim == VERDICT_INVALID) {
        return c->entry == a->candidate.entry && rejection_likeness(a->call, c) != LIKE_TARGET;
    }
    return claim != VERDICT_TOO_LONG || failover_is_larger(a, c);
}

static void failover_rule_out(const struct attempt *a)
{
    const enum verdict_outcome claim = a->upstream.claim;
    const struct route_plan *p = &a->call->plan;
    bool has_live = false;

    for (struct candidate *c = p->candidates; c < p->candidates + p->n; c++) {
        if ((c->standing == CANDIDATE_IF_TOO_LONG && claim == VERDICT_TOO_LONG) ||
            (c->standing == CANDIDATE_IF_FILTERED && claim == VERDICT_BLOCKED)) {
            c->standing =
                a->upstream.evidence == EVIDENCE_TOOLS_RAN ? CANDIDATE_CLOSED : CANDIDATE_OPEN;
        } else if (candidate_is_live(c) && !failover_may_help(a, c)) {
            c->standing = CANDIDATE_CLOSED;
        }
        has_live |= candidate_is_live(c);
    }
    if (claim == VERDICT_BLOCKED && !has_live) {
        schedule_close(&a->call->schedule);
    }
}

/* Candidates behind one that may follow stay open, because the status of that one decides. */
void failover_apply_statuses(struct call *call, int status)
{
    const struct route_plan *p = &call->plan;

    for (struct candidate *c = p->candidates; p->n_statuses > 0 && c < p->candidates + p->n; c++) {
        if (!candidate_is_live(c) || c->is_tried) {
            continue;
        }
        if (!status_lists_allow(p->statuses, p->n_statuses, call->schedule.current->entry, c->entry,
                                status)) {
            c->standing = CANDIDATE_CLOSED;
        } else if (c->standing == CANDIDATE_OPEN && schedule_allows(p, c, NULL, 0)) {
            return;
        }
    }
}

/* --- the target itself --- */

bool failover_allows_next(const struct req_error *refusal)
{
    return refusal->try_next || (refusal->http >= 500 && !refusal->is_final);
}

/* Beside an open call, whatever may pass is asked again. Otherwise only a target's rate limit is
 * worth a second look. */
void failover_on_refusal(struct attempt *a)
{
    struct call *call = a->call;
    const struct req_error *e = &call->last_error;
    const struct candidate *c = call->schedule.current;
    enum candidate_block why = BLOCK_NEVER;
    uint64_t after_us = 0;

    if (e->unusable) {
        why = BLOCK_NEVER;
    } else if (call->hedge != NULL && (e->budget != NULL || a->race.has_waited)) {
        why = BLOCK_MONEY;
    } else if (call->hedge != NULL && (e->http == 429 || e->http == 503)) {
        why = BLOCK_PERMIT;
    } else if (e->http == 429 && e->try_next && e->budget == NULL) {
        const bool may_queue = a->permits.queues == QUEUES_OF_CALLER && c->block != BLOCK_SPILL &&
                               !c->is_out && c->provider->spec.queue_ms > 0;

        why = may_queue ? BLOCK_SPILL : BLOCK_PERMIT;
        after_us = (uint64_t)MAX(e->retry_after_s, 1) * 1000000;
    }
    schedule_on_refusal(&call->schedule, why, after_us, loop_now_us(a->worker->loop));
}

/* A wrong address also returns such a 404, so something must suggest that the target works. */
static bool failover_is_lost(const struct attempt *a)
{
    const struct health_record *r = a->candidate.health;

    return rejection_is_lost(a) && a->upstream.evidence == EVIDENCE_NONE &&
           (a->upstream.on_confirmed != NULL ||
            (r != NULL && health_is_serving(r, loop_now_us(a->worker->loop))));
}

void failover_on_failure(struct attempt *a)
{
    const struct attempt_upstream *u = &a->upstream;
    const struct route_plan *p = &a->call->plan;
    const int64_t after_ms =
        u->status != 0 ? provider_retry_after_ms(&u->headers, loop_wall_ms(a->worker->loop)) : 0;
    /* A provider checks its rate limits before the model runs. */
    const bool has_acted =
        (u->sent || u->status != 0) && u->status != 429 && rejection_has_acting_tools(a);
    enum candidate_block why = BLOCK_NEVER;

    if (a->relay.discards) {
        why = BLOCK_NEVER; /* The call goes on there. */
    } else if (u->was_stale ? !has_acted : failover_is_lost(a)) {
        why = BLOCK_LOST; /* Under a hard budget, even this resend needs its own reservation. */
    } else if (u->verdict.may_retry && !has_acted) {
        why = u->claim == VERDICT_RATE_LIMITED ? BLOCK_PAUSE : BLOCK_BACKOFF;
    }
    for (struct candidate *c = p->candidates; has_acted && c < p->candidates + p->n; c++) {
        if (c->is_tried && candidate_is_live(c)) {
            c->standing = CANDIDATE_CLOSED;
        }
    }
    schedule_on_failure(&a->call->schedule, why, (uint64_t)MAX(after_ms, 0) * 1000,
                        loop_now_us(a->worker->loop));
}

bool failover_after_error(struct attempt *a)
{
    struct call *call = a->call;
    struct schedule_calls open;

    if (a->req == NULL) {
        return false;
    }
    failover_rule_out(a);
    if (a->upstream.status >= 300) {
        failover_apply_statuses(call, a->upstream.status);
    }
    /* A missing feature uses up no retry, but a client's own limit counts every call. */
    if (a->upstream.evidence == EVIDENCE_FEATURE && call->plan.attempts_max == 0) {
        schedule_on_refusal(&call->schedule, BLOCK_NEVER, 0, loop_now_us(a->worker->loop));
    } else {
        failover_on_failure(a);
    }
    hedge_describe(call, &open);
    return failover_decide(call, &open).kind != SCHEDULE_FAIL;
}

bool failover_after_content_filter(struct attempt *a)
{
    char *flat;

    if (!failover_allows_filtered(a) || a->req == NULL || !failover_may_retry(a->call) ||
        (a->stream && chat_answer_content_sent(a->relay.parser))) {
        return false;
    }
    if (a->stream && a->translation.translator != NULL) {
        return translate_is_filtered(a->translation.translator) && !rejection_has_hosted_tools(a);
    }
    flat = arena_alloc(&a->arena, FILTERED_LOOK_BYTES);
    return finish_is_filtered_in(
               slice_of(flat, chunkq_peek(&a->relay.hold, 0, flat, FILTERED_LOOK_BYTES))) &&
           !rejection_has_hosted_tools(a);
}

/* What a provider's refusal means for the other targets of the call. */
#include "node/llm/dialect/finish.h"
#include "node/llm/translate/response.h"
#include "node/pipeline/attempt/failover/failover.h"
#include "node/pipeline/attempt/failover/rejection.h"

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

void failover_rule_out(const struct attempt *a)
{
    const enum verdict_outcome claim = a->upstream.claim;
    const struct route_plan *p = &a->call->plan;

    /* Those that are cooling down may yet be readmitted. */
    for (struct candidate *c = p->candidates; c < p->candidates + p->n_all; c++) {
        if ((c->standing == CANDIDATE_IF_TOO_LONG && claim == VERDICT_TOO_LONG) ||
            (c->standing == CANDIDATE_IF_FILTERED && claim == VERDICT_BLOCKED)) {
            c->standing =
                a->upstream.evidence == EVIDENCE_TOOLS_RAN ? CANDIDATE_SKIPPED : CANDIDATE_OPEN;
        } else if (c->standing == CANDIDATE_OPEN && !failover_may_help(a, c)) {
            c->standing = CANDIDATE_SKIPPED;
        }
    }
    /* A missing feature uses up no retry, but a client's own limit counts every call. */
    if (a->upstream.evidence == EVIDENCE_FEATURE && p->attempts_max == 0) {
        p->candidates[a->call->candidate_index].standing = CANDIDATE_SKIPPED;
    }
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

#include "node/pipeline/attempt/failover/rejection.h"

#include "node/llm/dialect/error_feature.h"
#include "node/pipeline/attempt/failover/failover.h"
#include "node/pipeline/attempt/failover/probe.h"
#include "node/pipeline/attempt/upstream/upstream_health.h"

/* --- evidence --- */

/* Returns the `rejected` that applies. The default yields to a route that sets another value. */
static int rejection_setting(const struct attempt *a)
{
    const struct route_chain own = {a->candidate.route, a->candidate.outer};
    int setting = SPEC_REJECTED_NEXT;

    for (const struct route_chain *r = &own; r != NULL; r = r->outer) {
        if (r->route != NULL && r->route->spec.rejected != SPEC_REJECTED_NEXT &&
            setting != SPEC_REJECTED_REFUSE) {
            setting = (int)r->route->spec.rejected;
        }
    }
    return setting;
}

/* A client's own list of models is tried to its end, as other gateways do. */
static bool rejection_has_next_entry(const struct attempt *a)
{
    const struct route_plan *p = &a->call->plan;

    for (const struct candidate *c = p->candidates; p->any_error && c < p->candidates + p->n; c++) {
        if (candidate_is_live(c) && !c->is_tried && c->entry != a->candidate.entry) {
            return true;
        }
    }
    return false;
}

static struct chat_tools rejection_tools(const struct attempt *a)
{
    struct chat_tools tools = {.hosted = false};

    if (call_is_chat(a->call)) {
        chat_tools_read(a->translation.scan, a->translation.body, &tools);
    }
    return tools;
}

bool rejection_has_hosted_tools(const struct attempt *a)
{
    const struct chat_tools tools = rejection_tools(a);

    return tools.hosted && (tools.acts || !tools.is_field);
}

bool rejection_has_acting_tools(const struct attempt *a)
{
    return rejection_tools(a).acts;
}

bool rejection_is_lost(const struct attempt *a)
{
    return a->upstream.status == 404 && a->upstream.error_body.n == 0 && !a->relay.truncated;
}

bool rejection_may_be_from_tool(const struct attempt *a)
{
    return error_says(a->upstream.original.message, ERROR_KIND_TOOL_RAN) && rejection_tools(a).acts;
}

bool rejection_is_final(const struct attempt *a)
{
    return a->upstream.claim == VERDICT_INVALID && !a->upstream.listed_error &&
           rejection_setting(a) == SPEC_REJECTED_REFUSE;
}

static enum error_feature rejection_feature(const struct attempt *a)
{
    const struct headers *h = &exchange_request(a->req->exchange)->headers;
    const enum error_feature named =
        error_feature_of(&a->upstream.original, attempt_body(a),
                         headers_has(h, "anthropic-beta") || headers_has(h, "openai-beta"));

    return named == ERROR_FEATURE_NONE && a->upstream.repairable ? ERROR_FEATURE_INVALID : named;
}

/* A provider checks the account and the settings before the model runs. Other refusals can come at
 * any time, and a tool's own error can name anything. */
static bool rejection_tools_may_have_run(const struct attempt *a, enum error_feature feature)
{
    const struct attempt_upstream *u = &a->upstream;

    if (u->claim == VERDICT_BLOCKED) {
        return rejection_has_hosted_tools(a);
    }
    if (u->claim != VERDICT_TOO_LONG && (!u->unexplained || rejection_is_lost(a))) {
        return false;
    }
    if (feature != ERROR_FEATURE_NONE && u->status >= 400 &&
        !error_says(u->original.message, ERROR_KIND_TOOL_RAN)) {
        return false;
    }
    return rejection_tools(a).acts;
}

static enum upstream_evidence rejection_evidence(const struct attempt *a)
{
    const struct attempt_upstream *u = &a->upstream;
    const bool is_invalid =
        u->claim == VERDICT_INVALID && (u->status >= 400 || u->error.status != 0);
    const int setting = rejection_setting(a);
    enum error_feature feature = ERROR_FEATURE_NONE;

    if (upstream_is_suspect(u)) {
        return a->provider == NULL || a->api->send != NULL ? EVIDENCE_KNOWN : EVIDENCE_NONE;
    }
    if (is_invalid || u->unexplained || u->claim == VERDICT_UNSUPPORTED) {
        feature = rejection_feature(a);
    }
    if (!u->drilled && rejection_tools_may_have_run(a, feature)) {
        return EVIDENCE_TOOLS_RAN;
    }
    if (is_invalid && (setting == SPEC_REJECTED_REFUSE || rejection_has_next_entry(a))) {
        return EVIDENCE_UNWANTED;
    }
    if (feature == ERROR_FEATURE_MISSING) {
        return EVIDENCE_FEATURE;
    }
    if (!is_invalid && (!u->unexplained || setting == SPEC_REJECTED_ANY)) {
        return EVIDENCE_KNOWN;
    }
    /* Simulated errors do not depend on the content. */
    if (feature == ERROR_FEATURE_INVALID || setting == SPEC_REJECTED_ANY || a->provider == NULL) {
        return EVIDENCE_INVALID;
    }
    /* An API with its own way of sending is refused at the handshake, before any content. */
    if (u->drilled || a->api->send != NULL) {
        return EVIDENCE_TARGET;
    }
    /* For a stored object, a status such as 404 or 409 has a meaning of its own. */
    if (u->claim != VERDICT_INVALID && u->claim != VERDICT_NO_ACCESS && a->api->forwards_method) {
        return EVIDENCE_KNOWN;
    }
    return EVIDENCE_NONE;
}

void rejection_judge(struct attempt *a)
{
    a->upstream.evidence = EVIDENCE_KNOWN;
    if (a->req != NULL && !a->upstream.listed_error) {
        a->upstream.evidence = rejection_evidence(a);
    }
}

enum best_error_kind rejection_kind(const struct attempt *a)
{
    const enum verdict_outcome v = a->upstream.claim;

    if (a->upstream.evidence == EVIDENCE_FEATURE || v == VERDICT_UNSUPPORTED) {
        return BEST_ERROR_FEATURE;
    }
    if (v == VERDICT_INVALID && a->upstream.evidence != EVIDENCE_KNOWN) {
        return a->upstream.evidence == EVIDENCE_TARGET ? BEST_ERROR_CLOSED : BEST_ERROR_INVALID;
    }
    if (!upstream_must_stay(&a->upstream) && verdict_has(v, VERDICT_IS_ACCOUNT)) {
        return BEST_ERROR_ACCOUNT;
    }
    return BEST_ERROR_OTHER;
}

/* --- moving on --- */

static struct rejection *rejection_new(struct attempt *a, enum best_error_kind kind)
{
    struct rejection first = {.candidate = &a->call->plan.candidates[a->call->candidate_index],
                              .kind = kind,
                              .status = a->upstream.status};

    /* An ejection sends all content past the target's filters, so one feature causes none. */
    if (kind == BEST_ERROR_CLOSED ||
        (kind == BEST_ERROR_INVALID && rejection_setting(a) == SPEC_REJECTED_ANY)) {
        first.credential = a->credential.current;
        first.health = !a->byok && a->call->plan.n > 1 ? attempt_health_record(a) : NULL;
    }
    return arena_dup(a->req->arena, &first, sizeof first);
}

static bool rejection_has_alternative(struct attempt *a)
{
    return failover_has_next(a->call) || attempt_credential_has_other(a);
}

static void rejection_note(struct attempt *a)
{
    const enum best_error_kind kind = rejection_kind(a);
    const enum verdict_outcome v = a->upstream.claim;
    struct call *call = a->call;
    const struct candidate *c = &call->plan.candidates[call->candidate_index];
    struct rejection *first;

    if (a->upstream.evidence == EVIDENCE_TOOLS_RAN && rejection_has_alternative(a)) {
        record_why(a->req->record, "It was not sent again, because hosted tools may have run.");
    }
    if (rejection_is_current(call) && (v == VERDICT_TOO_LONG || v == VERDICT_BLOCKED)) {
        call->rejection = NULL; /* The same model has named the cause to another credential. */
    }
    /* The breaker reports a credential that is invalid or has no funds. */
    if (upstream_must_stay(&a->upstream) || kind == BEST_ERROR_OTHER ||
        verdict_fault_of(v) == VERDICT_FAULT_PROVIDER) {
        return;
    }
    if (call->rejection == NULL) {
        call->rejection = rejection_new(a, kind);
    }
    first = call->rejection;
    if (v == VERDICT_INVALID) {
        first->latest = c;
    }
    if (kind == BEST_ERROR_INVALID && first->accuser == NULL) {
        first->accuser = c;
    } else if (kind == BEST_ERROR_INVALID && first->accuser != c) {
        a->upstream.evidence = EVIDENCE_UNWANTED;
    }
}

static void rejection_on_probe(struct attempt *a, enum probe_result result)
{
    const char *outcome = "gave no evidence of the cause, so the request went nowhere else";

    if (result == PROBE_REJECTED) {
        a->upstream.evidence = EVIDENCE_TARGET;
        outcome = "also rejects a probe";
    } else if (result == PROBE_SERVED) {
        a->upstream.claim = VERDICT_INVALID;
        a->upstream.serves_others = true;
        outcome = "serves a probe, so the content may be the cause and went nowhere else";
    }
    if (result != PROBE_REJECTED && upstream_is_suspect(&a->upstream)) {
        a->upstream.claim = VERDICT_BLOCKED;
        a->upstream.unexplained = false;
        rejection_judge(a);
        outcome = "does not reject a probe in the same way, so its error counts as a block";
    }
    if (a->req != NULL) {
        record_why(a->req->record, "%.*s %s.", SLICE_FMT(a->candidate.provider->name), outcome);
        rejection_note(a);
    }
    a->upstream.on_confirmed(a);
}

static bool rejection_needs_probe(struct attempt *a)
{
    const struct attempt_upstream *u = &a->upstream;

    /* An account that rejects everything has run no tool. */
    if (u->evidence == EVIDENCE_TOOLS_RAN) {
        return u->unexplained && u->status >= 400 && !rejection_is_final(a) &&
               rejection_has_alternative(a);
    }
    /* At the last target, the result still decides about health, retries and the client's error. */
    return u->evidence == EVIDENCE_NONE &&
           (upstream_is_suspect(u) || (rejection_is_lost(a) && a->call->schedule.n_retries > 0) ||
            rejection_has_alternative(a) ||
            (best_error_outranks(a->call, BEST_ERROR_CLOSED) &&
             !best_error_outranks(a->call, BEST_ERROR_INVALID)));
}

void rejection_confirm(struct attempt *a, void (*done)(struct attempt *a))
{
    if (a->req == NULL) {
        done(a);
        return;
    }
    if (rejection_needs_probe(a)) {
        a->upstream.on_confirmed = done;
        probe_ask(a, rejection_on_probe);
        return;
    }
    rejection_note(a);
    done(a);
}

bool rejection_is_current(const struct call *call)
{
    return call->rejection != NULL &&
           call->rejection->latest == &call->plan.candidates[call->candidate_index];
}

enum rejection_likeness rejection_likeness(const struct call *call, const struct candidate *c)
{
    const struct candidate *was = call->rejection != NULL ? call->rejection->latest : NULL;
    bool same_model;

    if (was == NULL) {
        return LIKE_NOTHING;
    }
    same_model =
        slice_eq(c->model, was->model) && slice_eq(route_variant_of(c), route_variant_of(was));
    if (c->provider == was->provider) {
        return same_model ? LIKE_TARGET : LIKE_PROVIDER;
    }
    return same_model && c->provider->vendor != NULL && c->provider->vendor == was->provider->vendor
               ? LIKE_VENDOR_AND_MODEL
               : LIKE_NOTHING;
}

/* --- when another credential or target serves it --- */

static void rejection_blame_credential(const struct attempt *a, const struct rejection *first,
                                       uint64_t now_us)
{
    struct credential *c = first->credential;
    const uint64_t served_us = atomic_load(&c->served_us);

    if (served_us == 0 || now_us >= served_us + HEALTH_SERVING_US) {
        atomic_store(&c->refused, first->status);
        attempt_health_of_account(a, c, HEALTH_STRIKE, INCIDENT_CREDENTIAL);
    }
}

/* A rejection is nobody's only if a probe has met it too. While the target serves others, the
 * request has shown nothing. */
static void rejection_blame_target(const struct attempt *a, const struct rejection *first,
                                   uint64_t now_us)
{
    const bool is_strike = !health_is_serving(first->health, now_us);

    if (is_strike || first->candidate->way == HEALTH_PROBE) {
        atomic_fetch_add(&first->health->bad, is_strike);
        health_feed(first->health,
                    (struct health_event){.input = is_strike ? HEALTH_STRIKE : HEALTH_TRIAL_UNSENT,
                                          .of = call_health_scope(a->call),
                                          .cause = INCIDENT_ERRORS,
                                          .now_us = now_us,
                                          .sent_us = now_us,
                                          .is_nobodys = first->kind == BEST_ERROR_CLOSED});
        attempt_health_tell(a->worker, first->health);
    }
}

void rejection_on_success(struct attempt *a)
{
    const struct rejection *first = a->call->rejection;
    const uint64_t now_us = loop_now_us(a->worker->loop);

    if (first->candidate == &a->call->plan.candidates[a->call->candidate_index]) {
        if (first->credential != NULL && first->credential != a->credential.current) {
            rejection_blame_credential(a, first, now_us);
        }
    } else {
        if (first->health != NULL) {
            rejection_blame_target(a, first, now_us);
        }
        rejection_event_note(a, first);
    }
    a->call->rejection = NULL;
}

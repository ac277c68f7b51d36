/* Guardrails on the response of one attempt.
 *
 * Local checks run on each event. External checks run once the response is complete. If one of them
 * can refuse, the whole response is held until then, even a stream. If they only log, a stream is
 * relayed and only its end waits. */
#include "base/metrics.h"
#include "node/filters/filters.h"
#include "node/filters/guardrails.h"
#include "node/filters/guardrails_i.h"
#include "node/gov/view/view_guards.h"
#include "node/pipeline/attempt/relay/restart.h"
#include "node/pipeline/request/offload/borrow.h"
#include "node/policy/guardrails/placeholder.h"

#define REVIEW_BYTES_MAX (32u << 20)

struct guard_response {
    struct attempt *attempt;
    struct guard_context c;       /* A copy, because the attempt can outlive the request. */
    struct chunkq request;        /* The checks need the request's body for as long. */
    struct hs_scratch *scratch;   /* Its own, once another thread has run the checks. */
    struct guard_inspector *flow; /* NULL if no local check applies to output. */
    bool only_logs;               /* @flow reads a copy, so that it changes nothing. */
    bool has_external;
    bool models_wait; /* The checks by models start when those by services have ended. */
    struct guardrails_round *external; /* NULL until they start. */
    struct chunkq relayed; /* What the client has already received, for external checks. */
    struct chunkq *rest;   /* The remainder of the response under review. */
    bool editable;         /* They may rewrite it. */
};

/* Turns the result of a check into the error that stops the response, or NULL. */
static const struct response_error *guard_stop(struct guard_response *g, int rv)
{
    struct attempt *a = g->attempt;
    const struct guard_context *c = &g->c;

    if (rv == 0) {
        return NULL;
    }
    if (rv != Q_EPERM) { /* A complete response has been paid for, so no other target is tried. */
        return a->stream ? &attempt_malformed
                         : attempt_stop_error(a, 502, "upstream_bad_response",
                                              "Guardrails cannot read the response.");
    }
    if (a->stream && attempt_stream_has_failed(a)) { /* Half a response fails many checks. */
        return attempt_stop_error(a, 502, "upstream_bad_response",
                                  "The provider ended its stream with an error.");
    }
    metric_inc(METRIC_guard_blocked_total);
    if (a->req != NULL) {
        guardrails_note_refusal(filter_state(a->req, &guardrails_filter), c, true);
    }
    a->relay.block = attempt_stop_error(
        a, 403, "guardrail_blocked",
        c->blocked_by == NULL
            ? "Guardrails cannot inspect the response: it is nested too deeply or "
              "too large."
            : arena_printf(&a->arena, "The guardrail %.*s blocked the response: %s.",
                           SLICE_FMT(guard_rules_name(c->blocked_by)), c->what));
    return a->relay.block;
}

static void guard_record(struct guard_response *g)
{
    if (g->attempt->req != NULL) {
        guardrails_record_findings(g->attempt->req, &g->c, "response");
    }
}

/* The worker's scratch space is not for other threads. Creating an inspector sizes the new one. */
static void guard_follow_thread(struct guard_response *g)
{
    const struct req *r = g->attempt->req;

    if (r != NULL && borrow_is_pending(r) && g->c.scratch != &g->scratch) {
        g->c.scratch = &g->scratch;
        guard_inspector_free(guard_inspector_new(&g->c, r->dialect, false));
    }
}

/* Acts on @rv, the result of the local checks. */
static const struct response_error *guard_inspected(struct guard_response *g, int rv, bool end)
{
    if (rv != 0 || end) {
        guard_record(g);
    }
    if (rv != 0 && g->only_logs) {
        guard_inspector_free(g->flow);
        g->flow = NULL;
        return NULL;
    }
    return guard_stop(g, rv);
}

/* A block at a budget's output limit waits for the usage, so that the call can be repeated. */
static const struct response_error *guard_delay_block(struct guard_response *g,
                                                      struct chunkq *events, bool end)
{
    chunkq_deinit(events);
    return end || !restart_holds_end(g->attempt) ? g->attempt->relay.block : NULL;
}

static const struct response_error *guard_on_events(void *state, struct chunkq *events, bool end)
{
    struct guard_response *g = state;
    const struct response_error *e;
    struct chunkq copy;
    int rv;

    if (g->attempt->relay.block != NULL) {
        return guard_delay_block(g, events, end);
    }
    if (g->flow == NULL) {
        return NULL;
    }
    guard_follow_thread(g);
    chunkq_init(&copy);
    if (g->only_logs) {
        chunkq_share(&copy, events);
    }
    rv = guard_inspector_feed(g->flow, g->only_logs ? &copy : events, end);
    chunkq_deinit(&copy);
    e = guard_inspected(g, rv, end);
    return g->attempt->relay.block != NULL ? guard_delay_block(g, events, end) : e;
}

static const struct response_error *guard_on_document(void *state, struct body_document *doc)
{
    struct guard_response *g = state;

    if (g->flow == NULL) {
        return NULL;
    }
    guard_follow_thread(g);
    return guard_inspected(g, guard_inspector_tree(g->flow, body_document_tree(doc)), true);
}

/* --- external checks --- */

static void guard_on_output(void *state, const struct chunkq *q)
{
    struct guard_response *g = state;
    const struct attempt *a = g->attempt;

    if (g->has_external && a->req != NULL && !a->relay.hold_stream &&
        g->relayed.n_bytes < REVIEW_BYTES_MAX) {
        chunkq_share(&g->relayed, q);
    }
}

static bool guard_review_continue(struct guard_response *g);

/* Returns true if the response has been stopped, which frees the attempt. */
static bool guard_apply_verdict(struct guard_response *g)
{
    struct guardrails_round *x = g->external;
    struct attempt *a = g->attempt;
    const struct response_error *e;

    if (x->sent) {
        guard_record(g);
    }
    if (x->verdict == REVIEW_REWRITTEN && g->editable) {
        chunkq_consume(g->rest, g->rest->n_bytes);
        chunkq_move(g->rest, &x->rewritten);
    }
    if (x->sent ? x->verdict == REVIEW_REFUSED : g->c.blocked_by != NULL && a->relay.hold_stream) {
        e = guard_stop(g, Q_EPERM);
    } else if (x->verdict == REVIEW_FAILED) {
        e = attempt_stop_error(
            a, 503, "guardrail_unavailable",
            arena_printf(&a->arena,
                         "A guardrail got no verdict from its external check, so the response "
                         "is blocked. %s",
                         guardrails_failure_advice(a->req, &g->c)));
    } else {
        return false;
    }
    attempt_on_stopped(a, e);
    return true;
}

static void guard_on_reviewed(void *owner)
{
    struct guard_response *g = owner;

    if (!guard_apply_verdict(g) && !guard_review_continue(g)) {
        attempt_review_done(g->attempt);
    }
}

static struct slice guard_write_response(void *owner, struct arena *a)
{
    const struct guard_response *g = owner;
    size_t first = g->relayed.n_bytes, n = first + g->rest->n_bytes;
    char *text = arena_alloc(a, n + 1);

    (void)chunkq_peek(&g->relayed, 0, text, first);
    (void)chunkq_peek(g->rest, 0, text + first, g->rest->n_bytes);
    return slice_of(text, n);
}

/* Returns false if there is nothing to send, so that the response may pass. */
static bool guard_review_start(struct guard_response *g, enum review_scope scope)
{
    struct attempt *a = g->attempt;
    const struct guardrails_round x = {.req = a->req,
                                       .guard = &g->c,
                                       .scope = scope,
                                       .kind = a->stream ? DOC_EVENT : DOC_RESPONSE,
                                       .bytes = g->relayed.n_bytes + g->rest->n_bytes,
                                       .bytes_max = REVIEW_BYTES_MAX,
                                       .held =
                                           attempt_holds_document(a) ? &a->relay.document : NULL,
                                       .write = guard_write_response,
                                       .done = guard_on_reviewed,
                                       .owner = g};

    guardrails_round_end(g->external);
    g->external = arena_dup(&a->arena, &x, sizeof x);
    return guardrails_round_start(g->external) || guard_apply_verdict(g);
}

/* Starts the checks by models if they have waited for services. Returns like the function above. */
static bool guard_review_continue(struct guard_response *g)
{
    if (!g->models_wait) {
        return false;
    }
    g->models_wait = false;
    return guard_review_start(g, REVIEW_MODELS);
}

/* A judge is a model at a provider, so it must not see what a service redacts. */
static bool guard_review(void *state, struct chunkq *rest)
{
    struct guard_response *g = state;
    const struct attempt *a = g->attempt;

    if (!g->has_external || a->req == NULL) {
        return false;
    }
    g->rest = rest;
    g->editable = !a->stream || a->relay.hold_stream;
    g->models_wait = g->editable && review_redacts_for_model(&g->c, SPEC_ON_OUTPUT);
    return guard_review_start(g, g->models_wait ? REVIEW_SERVICES : REVIEW_ALL) ||
           guard_review_continue(g);
}

/* --- the filter --- */

static void guard_response_end(void *state)
{
    struct guard_response *g = state;

    guardrails_round_end(g->external);
    chunkq_deinit(&g->relayed);
    chunkq_deinit(&g->request);
    guard_record(g);
    if (g->c.n_found > 0) {
        metric_inc(METRIC_guard_found_total);
    }
    guard_inspector_free(g->flow);
    guard_rules_scratch_free(g->scratch);
}

static const struct response_filter guard_response_filter = {.on_events = guard_on_events,
                                                             .on_document = guard_on_document,
                                                             .review = guard_review,
                                                             .on_output = guard_on_output,
                                                             .end = guard_response_end};

void guardrails_check_response(struct attempt *a)
{
    const struct guardrails_state *request = filter_state(a->req, &guardrails_filter);
    struct guard_response *g;

    if (request == NULL || request->c.n_rules == 0 || !call_generates_text(a->call)) {
        return;
    }
    g = response_filter_add(a, &guard_response_filter, sizeof *g);
    g->attempt = a;
    g->c = request->c;
    g->c.arena = &a->arena;
    g->c.known = placeholder_copy(g->c.placeholders, &a->arena);
    g->c.placeholders = NULL;
    g->c.n_found = 0;
    g->c.own = NULL;
    g->c.request = &g->request;
    chunkq_init(&g->request);
    chunkq_init(&g->relayed);
    g->flow = guard_inspector_new(&g->c, a->req->dialect, false);
    g->only_logs = g->flow != NULL && guard_inspector_only_logs(g->flow);
    g->has_external = review_is_needed(&g->c, SPEC_ON_OUTPUT);
    if (g->flow != NULL || g->has_external) {
        chunkq_share(&g->request, &request->request);
    }
    a->relay.hold_stream = g->has_external && review_may_refuse(&g->c, SPEC_ON_OUTPUT);
    a->relay.hold_document = a->relay.hold_document || g->flow != NULL || a->relay.hold_stream;
}

bool guardrails_filter_redacts_output(const struct attempt *a)
{
    const struct guard_response *g = response_filter_state(a, &guard_response_filter);

    for (size_t i = 0; g != NULL && i < g->c.n_rules; i++) {
        const struct spec_guardrail *spec = guard_rules_spec(g->c.rules[i]);
        for (size_t k = 0; (spec->on & SPEC_ON_OUTPUT) != 0 && k < spec->n_checks; k++) {
            const struct spec_check *check = &spec->checks[k];
            /* A service's own rewrite is applied unless the check only logs. */
            if (check->action == SPEC_GUARD_REDACT ||
                (check->type == SPEC_CHECK_WEBHOOK && check->action != SPEC_GUARD_LOG)) {
                return true;
            }
        }
    }
    return false;
}

bool guardrails_filter_checks_for_team(const struct attempt *a, struct slice team)
{
    const struct guard_response *g = response_filter_state(a, &guard_response_filter);
    size_t n = 0, n_checked = 0;
    struct guard_rules **rules =
        g != NULL ? view_guards_of_team(a->req->view, team, a->req->arena, &n) : NULL;

    for (size_t i = 0; i < n; i++) {
        bool applies = false;

        for (size_t k = 0; k < g->c.n_rules; k++) {
            applies = applies || g->c.rules[k] == rules[i];
        }
        n_checked += applies && (guard_rules_spec(rules[i])->on & SPEC_ON_OUTPUT) != 0;
    }
    return g != NULL && n_checked == n;
}

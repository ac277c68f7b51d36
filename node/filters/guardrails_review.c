/* The external checks of a request: a filter of their own, which shares the guardrails' state. */
#include "base/metrics.h"
#include "node/filters/filters.h"
#include "node/filters/guardrails_i.h"

static void guard_external_resume(struct guardrails_state *g, enum step_result next);

static void review_on_scanned(struct req *r, enum step_result next)
{
    guard_external_resume(filter_state(r, &guardrails_filter), next);
}

static enum step_result review_apply_verdict(struct guardrails_state *g)
{
    struct guardrails_round *x = g->external;
    struct req *r = g->call->req;

    if (!x->sent) {
        return g->c.blocked_by != NULL ? guardrails_refuse(g, "") : STEP_NEXT;
    }
    guardrails_record_findings(r, &g->c, "request");
    if (g->c.n_found > 0 && !g->found_before) {
        metric_inc(METRIC_guard_found_total);
    }
    g->call->buffers_document = g->call->buffers_document || g->c.placeholders != NULL;
    if (x->verdict == REVIEW_FAILED) {
        (void)req_fail(r, 503, "guardrail_unavailable",
                       "The guardrail %.*s got no verdict from its external check, so the "
                       "request is blocked. %s",
                       SLICE_FMT(guard_rules_name(g->c.blocked_by)),
                       guardrails_failure_advice(r, &g->c));
        r->error.retry_after_s = 1;
        if (g->c.lacks_label) {
            r->error.should_retry = 0;
        }
        return STEP_REFUSED;
    }
    if (x->verdict == REVIEW_REFUSED) {
        return guardrails_refuse(g, "");
    }
    if (x->n_tags > 0 && g->attempt != NULL) {
        record_why(r->record, "The tags came after routing, because their guardrail matches a "
                              "target and not the model that the client requested.");
    } else if (x->n_tags > 0) {
        g->call->route_tags = x->tags;
        g->call->n_route_tags = x->n_tags;
    }
    return x->verdict == REVIEW_REWRITTEN
               ? call_take_body_step(g->call, &x->rewritten, review_on_scanned)
               : STEP_NEXT;
}

static void guard_on_verdict(void *g)
{
    guard_external_resume(g, review_apply_verdict(g));
}

static struct slice guard_write_request(void *owner, struct arena *a)
{
    const struct chunkq *body = &((struct guardrails_state *)owner)->call->req->body.data;
    char *text = arena_alloc(a, body->n_bytes + 1);

    return slice_of(text, chunkq_peek(body, 0, text, body->n_bytes));
}

/* Returns STEP_NEXT if there is nothing to send. */
static enum step_result guard_external_start(struct guardrails_state *g, enum review_scope scope)
{
    struct req *r = g->call->req;
    const struct guardrails_round x = {.req = r,
                                       .guard = &g->c,
                                       .scope = scope,
                                       .kind = DOC_REQUEST,
                                       .bytes = r->body.data.n_bytes,
                                       .bytes_max = GUARD_BODY_BYTES_MAX,
                                       .request = req_body(r),
                                       .write = guard_write_request,
                                       .done = guard_on_verdict,
                                       .owner = g};

    g->found_before = g->c.n_found > 0;
    g->external = arena_dup(r->arena, &x, sizeof x);
    return guardrails_round_start(g->external) ? STEP_WAIT : review_apply_verdict(g);
}

/* Starts the checks by models if they have waited for services, whose result is @next. */
static enum step_result guard_external_continue(struct guardrails_state *g, enum step_result next)
{
    if (next != STEP_NEXT || !g->models_wait) {
        return next;
    }
    g->models_wait = false;
    return guard_external_start(g, REVIEW_MODELS);
}

static void guard_external_resume(struct guardrails_state *g, enum step_result next)
{
    next = guard_external_continue(g, next);
    if (next != STEP_WAIT) {
        guardrails_resume(g, next);
    }
}

/* A judge is a model at a provider, so it must not see what a service redacts. It does not check
 * the gateway's own calls, because that would recurse. */
enum step_result guardrails_check_external(struct guardrails_state *g)
{
    bool internal = exchange_is_subrequest(g->call->req->exchange);

    if (!review_is_needed(&g->c, SPEC_ON_INPUT)) {
        return STEP_NEXT;
    }
    g->models_wait = !internal && review_redacts_for_model(&g->c, SPEC_ON_INPUT);
    return guard_external_continue(
        g, guard_external_start(g, internal || g->models_wait ? REVIEW_SERVICES : REVIEW_ALL));
}

static enum step_result guard_external_run(struct req *r)
{
    struct guardrails_state *g = filter_state(r, &guardrails_filter);

    return g != NULL ? guardrails_check_external(g) : STEP_NEXT;
}

static void guard_external_cancel(struct req *r)
{
    struct guardrails_state *g = filter_state(r, &guardrails_filter);

    guardrails_round_end(g->external);
}

const struct filter guardrails_external_filter = {
    "guardrails_external", .access = {.run = guard_external_run, .cancel = guard_external_cancel}};

/* The external checks of a request: a filter of their own, which shares the guardrails' state.
 * Reading a large body, and writing large calls or a new body, happen on another thread. */
#include "base/metrics.h"
#include "node/pipeline/request/body_read.h"
#include "node/policy/filters/filters.h"
#include "node/policy/filters/guardrails_i.h"

static void guard_external_resume(struct guardrails_state *g, enum step_result next);

/* Returns true if @run has finished. Otherwise @done follows. */
static bool guard_write(struct guardrails_state *g, size_t bytes,
                        void (*run)(void *g, const struct body_source *unused),
                        void (*done)(void *g))
{
    struct req *r = g->call->req;
    const struct body_read q = {.run = run,
                                .state = g,
                                .body = &r->body.data,
                                .borrows = true,
                                .here_bytes_max = bytes > BODY_JOB_PARSE_BYTES_MAX ? 0 : SIZE_MAX,
                                .done = done,
                                .owner = g};

    return body_read_run(r, &q);
}

/* --- the verdict --- */

static enum step_result guard_apply_verdict(struct guardrails_state *g)
{
    struct req *r = g->call->req;
    enum step_result next = STEP_NEXT;

    g->external = NULL;
    if (g->verdict == REVIEW_FAILED) {
        next = req_fail(r, 503, "guardrail_unavailable",
                        "The guardrail %.*s got no verdict from its external check, so the "
                        "request is blocked. Retry later.",
                        SLICE_FMT(guard_rules_name(g->c.blocked_by)));
        r->error.retry_after_s = 1;
    } else if (g->verdict == REVIEW_REFUSED) {
        next = guardrails_refuse(g, "");
    } else if (g->verdict == REVIEW_REWRITTEN) {
        next = call_set_body(g->call, buf_slice(&g->rewritten)) ? STEP_NEXT : STEP_REFUSED;
    }
    buf_deinit(&g->rewritten);
    return next;
}

static void guard_write_body(void *state, const struct body_source *unused)
{
    struct guardrails_state *g = state;

    (void)unused;
    buf_init(&g->rewritten, GUARD_BODY_BYTES_MAX);
    g->verdict = review_write_document(g->external, &g->rewritten);
}

static void guard_on_verdict(void *g)
{
    guard_external_resume(g, guard_apply_verdict(g));
}

static void guard_on_external(void *owner)
{
    struct guardrails_state *g = owner;
    struct req *r = g->call->req;
    const unsigned found = g->c.n_found;

    g->verdict = guardrails_external_end(r, g->external, NULL);
    guardrails_record_findings(r, &g->c, "request");
    if (g->c.n_found > 0 && found == 0) {
        metric_inc(METRIC_guard_found_total);
    }
    g->call->buffers_document = g->call->buffers_document || g->c.placeholders != NULL;
    if (g->verdict != REVIEW_REWRITTEN ||
        guard_write(g, r->body.data.n_bytes, guard_write_body, guard_on_verdict)) {
        guard_on_verdict(g);
    }
}

/* --- the calls --- */

static void guard_write_calls(void *state, const struct body_source *unused)
{
    (void)unused;
    review_write_calls(((struct guardrails_state *)state)->external);
}

static void guard_on_calls_written(void *state)
{
    review_send(((struct guardrails_state *)state)->external);
}

/* The state of a body_read. */
struct guard_read {
    struct guardrails_state *owner;
    enum review_scope scope;
    const struct clean_cache *clean;
    struct review_document document;
};

static void guard_read_body(void *state, const struct body_source *from)
{
    char *text = arena_alloc(from->arena, from->body->n_bytes + 1);
    struct guard_read *x = state;

    review_read(DOC_REQUEST, slice_of(text, chunkq_peek(from->body, 0, text, from->body->n_bytes)),
                x->clean, from->arena, &x->document);
}

static enum step_result guard_external_send(const struct guard_read *x)
{
    struct guardrails_state *g = x->owner;

    g->external = guardrails_external_start(g->call->req,
                                            (struct review_query){.guard = &g->c,
                                                                  .scope = x->scope,
                                                                  .kind = DOC_REQUEST,
                                                                  .doc = x->document.content.doc,
                                                                  .read = &x->document,
                                                                  .in_steps = true,
                                                                  .done = guard_on_external,
                                                                  .owner = g});
    if (g->external == NULL) {
        return g->c.blocked_by != NULL ? guardrails_refuse(g, "") : STEP_NEXT;
    }
    if (guard_write(g, review_send_bytes(g->external), guard_write_calls, guard_on_calls_written)) {
        review_send(g->external);
    }
    return STEP_WAIT;
}

static void guard_on_read(void *state)
{
    const struct guard_read *x = state;

    guard_external_resume(x->owner, guard_external_send(x));
}

/* Returns STEP_NEXT if there is nothing to send. */
static enum step_result guard_external_start(struct guardrails_state *g, enum review_scope scope)
{
    struct req *r = g->call->req;
    struct guard_read *x = arena_alloc(r->arena, sizeof *x);
    const struct body_read q = {.run = guard_read_body,
                                .state = x,
                                .state_bytes = sizeof *x,
                                .body = &r->body.data,
                                .here_bytes_max = BODY_JOB_PARSE_BYTES_MAX,
                                .done = guard_on_read,
                                .owner = x};

    *x = (struct guard_read){.owner = g, .scope = scope, .clean = g->c.clean};
    return body_read_run(r, &q) ? guard_external_send(x) : STEP_WAIT;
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

    review_cancel(g->external);
    g->external = NULL;
}

const struct filter guardrails_external_filter = {
    "guardrails_external", .access = {.run = guard_external_run, .cancel = guard_external_cancel}};

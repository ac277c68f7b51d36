/* Runs the stages of a check. guardrails_values.c turns the values into what the checks read. */
#include "node/filters/guardrails_data.h"

#include "base/metrics.h"
#include "base/net/wakeup.h"
#include "node/filters/guardrails_i.h"
#include "node/filters/guardrails_values.h"
#include "node/gov/view/view_guards.h"
#include "node/pipeline/request/offload/borrow.h"

#define DATA_WAIT_MS 15000 /* For patterns that are being compiled. */

struct guardrails_data {
    struct req *req;
    struct guard_context rules; /* What each check starts from. */
    struct timer timer;
    uint64_t until_ms;
    const char *answer;

    /* The check that is running, if @c is not NULL. */
    struct guardrails_subject s;
    struct guard_context context, *c;
    struct arena arena;
    const struct data_stage *stage;
    bool passed; /* The result of the local checks. */
    struct guardrails_round round;
    bool models_wait;
};

/* A part of a check. If start() returns true, data_resume() follows. */
struct data_stage {
    bool (*start)(struct guardrails_data *g);
    enum step_result (*end)(struct guardrails_data *g);
};

static void data_resume(void *data);

static bool data_start_work(struct guardrails_data *g, void (*run)(void *data, struct arena *a),
                            struct arena *arena)
{
    return !borrow_run(
        g->req,
        &(struct borrow){
            .bytes = g->s.q.bytes, .run = run, .done = data_resume, .owner = g, .arena = arena});
}

static const char *data_subject(const struct guardrails_data *g)
{
    return g->s.q.side == SPEC_ON_INPUT ? "request" : "response";
}

static enum step_result data_refuse(struct guardrails_data *g)
{
    metric_inc(METRIC_guard_blocked_total);
    if (g->s.breaks_schema) {
        return req_fail(g->req, 403, "guardrail_blocked",
                        "A guardrail blocked the request: it would have to replace a number or a "
                        "name in the arguments, which would not fit the tool's schema.");
    }
    if (g->c->blocked_by == NULL) {
        return req_fail(g->req, 403, "guardrail_blocked",
                        "Guardrails cannot inspect the %s: it is nested too deeply, too large, or "
                        "no longer valid after a service has rewritten it.",
                        data_subject(g));
    }
    if (g->s.q.side == SPEC_ON_INPUT && guard_rules_spec(g->c->blocked_by)->answer.n > 0) {
        g->answer = arena_strdup(g->req->arena, guard_rules_spec(g->c->blocked_by)->answer);
    }
    return req_fail(g->req, 403, "guardrail_blocked", "The guardrail %.*s blocked the %s: %s.",
                    SLICE_FMT(guard_rules_name(g->c->blocked_by)), data_subject(g), g->c->what);
}

/* --- local checks --- */

static void data_inspect(void *data)
{
    struct guardrails_data *g = data;

    g->passed = guardrails_values_inspect(&g->s, g->c);
}

static void data_inspect_in(void *data, struct arena *a)
{
    guardrails_job_with(((struct guardrails_data *)data)->c, a, data_inspect, data);
}

static bool data_start_local(struct guardrails_data *g)
{
    return data_start_work(g, data_inspect_in, g->c->arena);
}

static enum step_result data_end_local(struct guardrails_data *g)
{
    return g->passed ? STEP_NEXT : data_refuse(g);
}

static void data_finish(void *data, struct arena *unused)
{
    (void)unused;
    guardrails_values_finish(&((struct guardrails_data *)data)->s);
}

static bool data_start_finish(struct guardrails_data *g)
{
    return g->s.changed && g->s.texts.n > 0 && data_start_work(g, data_finish, g->c->arena);
}

/* --- external checks --- */

static struct slice data_write_message(void *data, struct arena *a)
{
    return guardrails_values_write(&((struct guardrails_data *)data)->s, a);
}

static bool data_read_message(void *data, struct slice json)
{
    return guardrails_values_read(&((struct guardrails_data *)data)->s, json);
}

static bool data_review(struct guardrails_data *g, bool needed, enum review_scope scope)
{
    g->round =
        (struct guardrails_round){.req = g->req,
                                  .guard = g->c,
                                  .scope = scope,
                                  .is_data = true,
                                  .kind = g->s.q.side == SPEC_ON_INPUT ? DOC_REQUEST : DOC_RESPONSE,
                                  .bytes = g->s.q.bytes,
                                  .bytes_max = GUARD_VALUES_BYTES_MAX,
                                  .write = data_write_message,
                                  .apply = data_read_message,
                                  .done = data_resume,
                                  .owner = g};
    g->round.sent = !needed; /* What is not needed counts as allowed. */
    return needed && guardrails_round_start(&g->round);
}

/* A judge is a model at a provider, so it must not see what a service redacts. */
static bool data_start_external(struct guardrails_data *g)
{
    /* A call has an effect each time, so a service's earlier verdict does not stand for it. */
    if (g->s.q.tool.n > 0) {
        g->c->clean = NULL;
    }
    g->models_wait = review_redacts_for_model(g->c, g->s.q.side);
    return data_review(g, review_is_needed(g->c, g->s.q.side),
                       g->models_wait ? REVIEW_SERVICES : REVIEW_ALL);
}

static bool data_start_models(struct guardrails_data *g)
{
    return data_review(g, g->models_wait, REVIEW_MODELS);
}

static enum step_result data_end_external(struct guardrails_data *g)
{
    const struct guardrails_round *x = &g->round;

    if (x->verdict == REVIEW_FAILED) {
        return req_fail(g->req, 503, "guardrail_unavailable",
                        "A guardrail got no verdict from its external check, so the %s is "
                        "blocked. %s",
                        data_subject(g), guardrails_failure_advice(g->req, g->c));
    }
    return (x->sent ? x->verdict == REVIEW_REFUSED : g->c->blocked_by != NULL) ? data_refuse(g)
                                                                               : STEP_NEXT;
}

/* --- one check --- */

static enum step_result data_await_patterns(struct guardrails_data *g)
{
    for (size_t i = 0; i < g->c->n_rules; i++) {
        enum guard_ready ready = guard_rules_ready(g->c->rules[i]);
        if (ready == GUARD_COMPILING && loop_now_ms(g->req->worker->loop) < g->until_ms) {
            wakeup_wait(&g->timer, g->until_ms);
            return STEP_WAIT;
        }
        if (ready != GUARD_READY && !guard_rules_spec(g->c->rules[i])->only_logs) {
            return guardrails_refuse_unready(g->req, g->c->rules[i]);
        }
    }
    return STEP_NEXT;
}

static const struct data_stage data_stages[] = {{NULL, data_await_patterns},
                                                {data_start_local, data_end_local},
                                                {data_start_external, data_end_external},
                                                {data_start_models, data_end_external},
                                                {data_start_finish, NULL}};

/* Ends the current stage, which has been started, and runs the following ones. */
static enum step_result data_continue(struct guardrails_data *g)
{
    enum step_result result = STEP_NEXT;

    while (g->stage->end != NULL && (result = g->stage->end(g)) == STEP_NEXT) {
        g->stage++;
        if (g->stage->start(g)) {
            return STEP_WAIT;
        }
    }
    if (result == STEP_WAIT) {
        return result;
    }
    if (g->c->n_found > 0) {
        metric_inc(METRIC_guard_found_total);
    }
    guardrails_data_cancel(g);
    return result;
}

static void data_resume(void *data)
{
    struct guardrails_data *g = data;
    const enum step_result result = data_continue(g);

    if (result != STEP_WAIT) {
        g->s.q.done(g->s.q.owner, result);
    }
}

static void data_on_timer(struct timer *t)
{
    data_resume(CONTAINER_OF(t, struct guardrails_data, timer));
}

bool guardrails_data_begin(struct req *r, struct guardrails_data **ret)
{
    struct guard_rules *found[GUARD_RULES_MAX];
    struct guardrails_data *g;
    size_t n = 0;

    *ret = NULL;
    if (!guardrails_find(r, SPEC_APPLIES_TOOLS, found, &n)) {
        return false;
    }
    if (n == 0) {
        return true;
    }
    g = *ret = arena_zalloc(r->arena, sizeof *g);
    g->req = r;
    guardrails_context_init(r, &g->rules);
    g->rules.n_rules = n;
    memcpy((void *)g->rules.rules, (const void *)found, n * sizeof(struct guard_rules *));
    g->until_ms = loop_now_ms(r->worker->loop) + DATA_WAIT_MS;
    timer_init(&g->timer, r->worker->loop, data_on_timer);
    return true;
}

static bool data_checks_side(const struct guard_context *c, unsigned side)
{
    for (size_t i = 0; i < c->n_rules; i++) {
        if ((guard_rules_spec(c->rules[i])->on & side) != 0) {
            return true;
        }
    }
    return false;
}

enum step_result guardrails_data_check(struct guardrails_data *g, const struct guardrails_values *q)
{
    if (q->n + q->n_files + q->tool.n == 0 || !data_checks_side(&g->rules, q->side)) {
        return STEP_NEXT;
    }
    guardrails_values_init(&g->s, q, slice_str(g->req->id));
    g->stage = data_stages;
    /* A stream has any number of messages, so nothing may pile up. */
    arena_init(&g->arena, loop_arena_pool(g->req->worker->loop));
    g->context = g->rules;
    g->context.arena = &g->arena;
    g->c = &g->context;
    return data_continue(g);
}

bool guardrails_data_has_changed(const struct guardrails_data *g)
{
    return g != NULL && g->s.changed;
}

/* These services return a replacement whenever they like, whatever the action. */
static bool data_may_rewrite(const struct spec_check *c)
{
    return c->type == SPEC_CHECK_WEBHOOK && c->action != SPEC_GUARD_LOG &&
           (c->format == SPEC_FORMAT_LITELLM || c->format == SPEC_FORMAT_PORTKEY ||
            c->format == SPEC_FORMAT_BEDROCK || c->format == SPEC_FORMAT_MODEL_ARMOR);
}

uint64_t guardrails_data_rewriters(const struct req *r, struct slice model)
{
    struct view_facts facts = r->caller.attribution;
    struct guard_rules *found[GUARD_RULES_MAX];
    uint64_t hash = 0;
    size_t n = 0;

    facts.asked = model;
    (void)view_guards_of_tool(r->view, r->caller.key, &facts, found, GUARD_RULES_MAX, &n);
    for (size_t i = 0; i < n; i++) {
        const struct spec_guardrail *g = guard_rules_spec(found[i]);
        for (const struct spec_check *c = g->checks; c < g->checks + g->n_checks; c++) {
            if (c->action == SPEC_GUARD_REDACT || data_may_rewrite(c)) {
                hash =
                    slice_hash(guard_rules_name(found[i]), hash + guard_rules_revision(found[i])) |
                    1;
            }
        }
    }
    return hash;
}

uint64_t guardrails_data_stamp(const struct req *r)
{
    struct view_facts facts = r->caller.attribution;
    struct guard_rules *found[GUARD_RULES_MAX];
    uint64_t hash = 0;
    size_t n = 0;

    facts.asked = SLICE("");
    (void)view_guards_of_tool(r->view, r->caller.key, &facts, found, GUARD_RULES_MAX, &n);
    for (size_t i = 0; i < n; i++) {
        hash += slice_hash(guard_rules_name(found[i]), guard_rules_revision(found[i]));
    }
    return hash;
}

const char *guardrails_data_answer(const struct guardrails_data *g)
{
    return g != NULL ? g->answer : NULL;
}

void guardrails_data_cancel(struct guardrails_data *g)
{
    if (g == NULL || g->c == NULL) {
        return;
    }
    borrow_cancel(g->req);
    guardrails_round_end(&g->round);
    timer_stop(&g->timer);
    guardrails_record_findings(g->req, g->c, data_subject(g));
    guardrails_values_deinit(&g->s);
    arena_deinit(&g->arena);
    g->c = NULL;
}

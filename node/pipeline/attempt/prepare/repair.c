#include "node/pipeline/attempt/prepare/repair.h"

#include <stdatomic.h>

#include "node/llm/translate/core/splice.h"
#include "node/llm/translate/fit/rejects.h"
#include "node/llm/translate/repair/controls.h"
#include "node/llm/translate/repair/patch.h"
#include "node/llm/translate/repair/sampling.h"
#include "node/pipeline/attempt/prepare/fitting.h"
#include "node/pipeline/attempt/prepare/output_limit.h"
#include "node/pipeline/attempt/prepare/parameters.h"

/* A worker parses no more than this to see whether a repair changes a request, not counting long
 * texts and media. A larger one is repaired on another thread and sent again regardless. */
#define REPAIR_CHECK_BYTES_MAX (1u << 20)
#define REPAIR_HISTORY         (FIT_HISTORY | FIT_CALL_IDS | FIT_CALL_REASONING)
#define REPAIR_LESSONS         1024
#define REPAIR_LESSON_MS       3600000

/* --- sampling settings --- */

/* An error may repeat the whole request, so only its message and its place count. */
static bool repair_error_names(struct attempt *a, struct slice body, struct slice message,
                               enum sampling_setting s)
{
    static const char *const places[] = {"error.param", "param", "detail.0.loc.1",
                                         "message.detail.0.loc.1"};
    bool named = sampling_is_named(message, s);

    for (size_t i = 0; i < ARRAY_LEN(places) && !named; i++) {
        named =
            sampling_is_named(body_string(body_get(body_of_text(body), places[i]), &a->arena), s);
    }
    return named;
}

/* Returns the settings that the error names and the client has sent. */
static unsigned repair_named_sampling(struct attempt *a, struct slice body)
{
    struct error_report report;
    unsigned named = 0;

    error_read(&a->arena, body, SLICE(""), &report);
    for (enum sampling_setting s = 0; s < SAMPLING_N_; s++) {
        const char *path = sampling_path(&a->arena, a->dialect, s);
        if (repair_error_names(a, body, report.message, s) && !attempt_sets_parameter(a, path) &&
            patch_get(body_text(attempt_body(a), BODY_SETTINGS, &a->arena), path).n > 0) {
            named |= 1u << s;
        }
    }
    return named;
}

enum step_result repair_drop_sampling(struct attempt *a)
{
    struct body_edit e;
    struct slice settings = body_edit_begin(&e, attempt_body(a), BODY_SETTINGS);

    for (enum sampling_setting s = 0; s < SAMPLING_N_; s++) {
        if (a->translation.plan->sampling & 1u << s) {
            settings =
                patch_set(&a->arena, settings, sampling_path(&a->arena, a->dialect, s), SLICE(""));
            attempt_report_fitted(a, sampling_name(a->req->dialect, s));
        }
    }
    buf_add_slice(&e.out, settings);
    return attempt_edit_end(a, &e, true);
}

/* --- reasoning controls --- */

/* The targets whose reasoning cannot be turned off. One that loses its slot rejects once more. */
static struct repair_lesson {
    _Atomic uint64_t key;
    _Atomic int64_t until_ms;
} repair_lessons[REPAIR_LESSONS];
static _Atomic bool repair_has_lessons;

/* A request can choose a router's host, so one team teaches no other. */
static uint64_t repair_lesson_key(const struct attempt *a)
{
    return slice_hash(a->req->caller.key->spec.team, output_limit_target(a) + a->dialect);
}

static void repair_learn(const struct attempt *a)
{
    const uint64_t key = repair_lesson_key(a);
    struct repair_lesson *l = &repair_lessons[key % REPAIR_LESSONS];

    atomic_store(&l->key, key);
    atomic_store(&l->until_ms, attempt_wall_ms(a) + REPAIR_LESSON_MS);
    atomic_store(&repair_has_lessons, true);
}

static bool repair_has_learned(const struct attempt *a)
{
    const uint64_t key = repair_lesson_key(a);
    const struct repair_lesson *l = &repair_lessons[key % REPAIR_LESSONS];

    return atomic_load(&l->key) == key && attempt_wall_ms(a) < atomic_load(&l->until_ms);
}

/* A client that names a model in its own API gets that model's verdict, and so does an operator. */
static bool repair_owns_reasoning(const struct attempt *a)
{
    for (const char *const *path = controls_paths; *path != NULL; path++) {
        if (attempt_sets_parameter(a, *path)) {
            return false;
        }
    }
    return !attempt_is_native(a) || a->candidate.route != NULL;
}

static bool repair_plans_reasoning(const struct attempt *a)
{
    return a->translation.plan != NULL && a->translation.plan->reasoning;
}

bool repair_suspects_reasoning(const struct attempt *a)
{
    return repair_plans_reasoning(a) ||
           (atomic_load_explicit(&repair_has_lessons, memory_order_relaxed) &&
            repair_has_learned(a) && repair_owns_reasoning(a));
}

static void repair_choose_reasoning(struct attempt *a, struct slice body, struct repair_plan *plan)
{
    const struct slice param = body_string(body_get(body_of_text(body), "error.param"), &a->arena);
    struct error_report report;
    struct slice settings;

    error_read(&a->arena, body, SLICE(""), &report);
    if (a->upstream.repairable || !repair_owns_reasoning(a) || error_is_about_reasoning(body) ||
        !(controls_are_named(report.message) || controls_are_named(param))) {
        return;
    }
    settings = body_text(attempt_body(a), BODY_SETTINGS, &a->arena);
    for (const char *const *path = controls_paths; *path != NULL && !plan->reasoning; path++) {
        plan->reasoning = patch_get(settings, *path).n > 0;
    }
    plan->reasoning_was_off = controls_are_off(settings);
}

enum step_result repair_drop_reasoning(struct attempt *a)
{
    struct body_edit e;
    struct slice settings = body_edit_begin(&e, attempt_body(a), BODY_SETTINGS);

    if (!repair_plans_reasoning(a) && !controls_are_off(settings)) {
        return attempt_edit_end(a, &e, false);
    }
    for (const char *const *path = controls_paths; *path != NULL; path++) {
        settings = patch_set(&a->arena, settings, *path, SLICE(""));
    }
    attempt_report_fitted(a, controls_name(a->req->dialect));
    buf_add_slice(&e.out, settings);
    return attempt_edit_end(a, &e, true);
}

/* --- the rules of fitting --- */

static bool repair_would_change(struct attempt *a, struct translate_target *to, unsigned rules)
{
    struct body_edit e;
    bool changes;

    to->repairs = rules;
    splice_init(&e, a->dialect, attempt_body(a));
    changes = body_edit_size(&e) > REPAIR_CHECK_BYTES_MAX ||
              translate_repair(&a->arena, body_edit_write(&e), &e, to, NULL) != NULL;
    body_edit_deinit(&e);
    return changes;
}

/* Returns the rules for the next attempt, or those that were @tried if no others would help. */
static unsigned repair_choose_rules(struct attempt *a, unsigned tried)
{
    unsigned all = FIT_ALL;
    struct attempt_target target;

    if (!attempt_is_native(a) || attempt_history_is_partial(a) || (tried & FIT_TOOLS)) {
        return tried;
    }
    attempt_describe_target(a, &target);
    target.to.was_rejected = true;
    target.to.lenient = a->candidate.lenient;
    if (tried == 0 && repair_would_change(a, &target.to, REPAIR_HISTORY)) {
        return REPAIR_HISTORY;
    }
    all |= fit_rejects_tool_types(attempt_body(a), &target.to);
    if (target.profile.family[0] == 0) {
        all &= ~(unsigned)FIT_SETTINGS; /* The profile of an unknown model is a guess. */
    }
    if ((tried == 0 && a->upstream.repairable) || repair_would_change(a, &target.to, all)) {
        return all;
    }
    return tried;
}

/* A request that a filter has blocked is never sent again. */
static bool repair_may_help(const struct attempt *a)
{
    const struct attempt_upstream *u = &a->upstream;

    return a->req != NULL && a->provider != NULL && call_is_chat(a->call) &&
           (u->class == PROVIDER_CLIENT_ERROR || u->class == PROVIDER_UNSUPPORTED) &&
           (u->repairable || u->status == 400 || u->status == 422);
}

bool repair_after_error(struct attempt *a, struct slice body)
{
    struct repair_plan tried = {0}, plan;

    if (!repair_may_help(a)) {
        return false;
    }
    if (a->translation.plan != NULL) {
        tried = *a->translation.plan;
    }
    plan = tried;
    plan.reasoning_was_off = false;
    /* A known complaint about a tool may quote a parameter with the name of a setting. */
    if (tried.sampling == 0 && !a->upstream.repairable) {
        plan.sampling = repair_named_sampling(a, body);
    }
    if (plan.sampling == tried.sampling) {
        plan.rules = repair_choose_rules(a, tried.rules);
        if (plan.rules == tried.rules && !tried.reasoning) {
            repair_choose_reasoning(a, body, &plan);
        }
        if (plan.rules == tried.rules && plan.reasoning == tried.reasoning) {
            return false;
        }
    }
    plan.may_be_blocked =
        upstream_must_stay(&a->upstream) && a->upstream.unexplained && !a->upstream.repairable;
    a->call->repairs = arena_dup(a->req->arena, &plan, sizeof plan);
    return true;
}

static bool repair_was_judged(const struct attempt_upstream *u)
{
    const enum provider_class v = u->class;

    return u->status != 0 &&
           (v == PROVIDER_OK || v == PROVIDER_CLIENT_ERROR || v == PROVIDER_UNSUPPORTED ||
            v == PROVIDER_TOO_LONG || v == PROVIDER_FILTERED);
}

void repair_on_end(const struct attempt *a)
{
    const struct route_plan *p = &a->call->plan;

    /* Only a success shows the cause. Other values may have clashed with just this request. */
    if (a->translation.plan->reasoning_was_off && a->upstream.status == 200 &&
        a->upstream.class == PROVIDER_OK) {
        repair_learn(a);
    }
    if (!a->translation.plan->may_be_blocked || repair_was_judged(&a->upstream)) {
        return;
    }
    for (struct candidate *c = p->candidates; c < p->candidates + p->n; c++) {
        if (c->standing == CANDIDATE_OPEN && !(p->any_error && c->entry != a->candidate.entry)) {
            c->standing = CANDIDATE_SKIPPED;
        }
    }
}

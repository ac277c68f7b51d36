#include "node/pipeline/attempt/prepare/repair.h"

#include "node/llm/profile/ids.h"
#include "node/llm/translate/core/splice.h"
#include "node/llm/translate/fit/rejects.h"
#include "node/llm/translate/item_ids.h"
#include "node/llm/translate/patterns.h"
#include "node/llm/translate/repair/controls.h"
#include "node/llm/translate/repair/patch.h"
#include "node/llm/translate/repair/sampling.h"
#include "node/pipeline/attempt/prepare/fitting.h"
#include "node/pipeline/attempt/prepare/lessons.h"
#include "node/pipeline/attempt/prepare/parameters.h"

/* A worker parses no more than this to see whether a repair changes a request, not counting long
 * texts and media. A larger one is repaired on another thread and sent again regardless. */
#define REPAIR_CHECK_BYTES_MAX (1u << 20)
#define REPAIR_HISTORY         (FIT_HISTORY | FIT_CALL_IDS | FIT_CALL_REASONING)
#define REPAIR_PATTERNS_MAX    1024 /* So many of one request are remembered. */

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
           (lessons_have(a, LESSON_REASONING, 0) && repair_owns_reasoning(a));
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

/* --- patterns --- */

struct repair_patterns {
    struct patterns_blame blame;
    size_t n_moved;
    uint64_t moved[REPAIR_PATTERNS_MAX]; /* The lessons that a success would confirm. */
};

static struct repair_patterns *repair_planned_patterns(const struct attempt *a)
{
    return a->translation.plan != NULL ? a->translation.plan->patterns : NULL;
}

bool repair_suspects_patterns(const struct attempt *a)
{
    return repair_planned_patterns(a) != NULL || lessons_have(a, LESSON_PATTERNS, 0);
}

/* The schema alone stands for all of its patterns. */
static bool repair_pattern_moves(void *attempt, uint64_t schema, struct slice pattern)
{
    const struct attempt *a = attempt;
    struct repair_patterns *p = repair_planned_patterns(a);
    uint64_t lesson = slice_hash(pattern, schema);

    if (p == NULL || !patterns_is_blamed(&p->blame, pattern)) {
        return lessons_have(a, LESSON_PATTERN, lesson) || lessons_have(a, LESSON_PATTERN, schema);
    }
    lesson = p->blame.reach == PATTERNS_ALL ? schema : lesson;
    if (p->n_moved < REPAIR_PATTERNS_MAX &&
        (p->n_moved == 0 || p->moved[p->n_moved - 1] != lesson)) {
        p->moved[p->n_moved++] = lesson;
    }
    return true;
}

enum step_result repair_move_patterns(struct attempt *a)
{
    struct repair_patterns *p = repair_planned_patterns(a);
    struct body_edit e;
    bool moved;

    if (p != NULL) {
        p->n_moved = 0;
    }
    moved = patterns_move(&e, attempt_body(a), repair_pattern_moves, a);
    attempt_report_fitted(a, moved ? "tools.parameters" : NULL);
    return attempt_edit_end(a, &e, moved);
}

static bool repair_choose_patterns(struct attempt *a, struct repair_plan *plan)
{
    struct patterns_blame blame = {0};
    struct body_edit e;
    bool is_wider;

    if (!body_may_have(attempt_body(a), "pattern*")) {
        return false;
    }
    if (plan->patterns != NULL) {
        blame = plan->patterns->blame;
    }
    splice_init(&e, a->dialect, attempt_body(a));
    is_wider = patterns_blame(&blame, a->upstream.original.message,
                              body_edit_size(&e) > REPAIR_CHECK_BYTES_MAX ? SLICE("")
                                                                          : body_edit_write(&e));
    body_edit_deinit(&e);
    if (is_wider) {
        plan->patterns = arena_zalloc(a->req->arena, sizeof *plan->patterns);
        plan->patterns->blame = blame;
    }
    return is_wider;
}

/* --- the ids of items --- */

unsigned repair_id_rules(const struct attempt *a)
{
    unsigned rules = a->translation.plan != NULL ? a->translation.plan->id_rules : 0;

    rules |= lessons_have(a, LESSON_ITEM_IDS, IDS_FORM) ? IDS_FORM : 0;
    rules |= lessons_have(a, LESSON_ITEM_IDS, IDS_REQUIRED) ? IDS_REQUIRED : 0;
    return rules != 0 ? rules | IDS_SUSPECT : 0;
}

static bool repair_choose_ids(struct attempt *a, struct slice body, struct repair_plan *plan)
{
    const unsigned rule = a->dialect == DIALECT_RESPONSES ? item_ids_blamed(body) : 0;

    if ((rule & ~plan->id_rules) == 0 ||
        !item_ids_need_fitting(&a->arena, attempt_body(a), rule | IDS_SUSPECT)) {
        return false;
    }
    plan->id_rules |= rule;
    return true;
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
           verdict_has(u->claim, VERDICT_IS_FORM) &&
           (u->repairable || u->status == 400 || u->status == 422);
}

/* Adds one change to @plan, or returns false. */
static bool repair_choose(struct attempt *a, struct slice body, struct repair_plan *plan)
{
    const unsigned tried = plan->rules;

    if (repair_choose_patterns(a, plan) || repair_choose_ids(a, body, plan)) {
        return true;
    }
    /* A known complaint about a tool may quote a parameter with the name of a setting. */
    if (plan->sampling == 0 && !a->upstream.repairable) {
        plan->sampling = repair_named_sampling(a, body);
        if (plan->sampling != 0) {
            return true;
        }
    }
    plan->rules = repair_choose_rules(a, tried);
    if (plan->rules != tried || plan->reasoning) {
        return plan->rules != tried;
    }
    repair_choose_reasoning(a, body, plan);
    return plan->reasoning;
}

bool repair_after_error(struct attempt *a, struct slice body)
{
    struct repair_plan plan = {0};

    if (!repair_may_help(a)) {
        return false;
    }
    if (a->translation.plan != NULL) {
        plan = *a->translation.plan;
    }
    plan.reasoning_was_off = false;
    if (!repair_choose(a, body, &plan)) {
        return false;
    }
    plan.may_be_blocked =
        upstream_must_stay(&a->upstream) && a->upstream.unexplained && !a->upstream.repairable;
    a->call->repairs = arena_dup(a->req->arena, &plan, sizeof plan);
    return true;
}

static bool repair_was_judged(const struct attempt_upstream *u)
{
    return u->status != 0 && verdict_fault_of(u->claim) <= VERDICT_FAULT_REQUEST;
}

static void repair_learn(const struct attempt *a, const struct repair_plan *plan)
{
    if (plan->reasoning_was_off) { /* Other values may have clashed with just this request. */
        lessons_add(a, LESSON_REASONING, 0);
    }
    for (unsigned rule = 1; rule <= plan->id_rules; rule <<= 1) {
        if (plan->id_rules & rule) {
            lessons_add(a, LESSON_ITEM_IDS, rule);
        }
    }
    if (plan->patterns != NULL) {
        for (size_t i = 0; i < plan->patterns->n_moved; i++) {
            lessons_add(a, LESSON_PATTERN, plan->patterns->moved[i]);
        }
        lessons_add(a, LESSON_PATTERNS, 0);
    }
}

void repair_on_end(const struct attempt *a)
{
    const struct route_plan *p = &a->call->plan;

    /* Only a success shows the cause. */
    if (a->upstream.status == 200 && !upstream_has_error(&a->upstream)) {
        repair_learn(a, a->translation.plan);
    }
    if (!a->translation.plan->may_be_blocked || repair_was_judged(&a->upstream)) {
        return;
    }
    a->call->cheaper = NULL;
    for (struct candidate *c = p->candidates; c < p->candidates + p->n; c++) {
        if (candidate_is_live(c) && c != a->call->schedule.current &&
            !(p->any_error && c->entry != a->candidate.entry)) {
            c->standing = CANDIDATE_CLOSED;
        }
    }
}

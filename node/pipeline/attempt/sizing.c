#include "node/pipeline/attempt/sizing.h"

#include "base/check.h"
#include "node/gov/view/view_child.h"

/* A bound above this part of what is left is sized before it is reserved. */
#define SIZING_LARGE 4
/* Above this part, the prompt's count is remembered, because a later turn may need it. */
#define SIZING_NOTABLE           1024
#define SIZING_PROMPT_TOKENS_MIN 2048 /* The margins would eat what a shorter prompt could gain. */
#define SIZING_RACES_MAX         4
#define SIZING_REFUSALS_MAX      16

#define SIZING_WAIT_MS      60000 /* Most turns of an agent end within this. */
#define SIZING_PAUSE_MS     50
#define SIZING_PAUSE_MS_MAX 500
#define SIZING_WAITERS_MAX  32

static bool sizing_has_long_prompt(const struct attempt *a)
{
    return a->api->input == CALL_INPUT_CHAT &&
           a->reservation.prompt_bound >= SIZING_PROMPT_TOKENS_MIN;
}

static bool sizing_can_help(const struct attempt *a, const struct view_budget *b)
{
    return b->spec.mode == SPEC_MODE_HARD && b->spec.unit != UNIT_REQUESTS &&
           (clamp_is_allowed(a, b) || a->reservation.hosted.runs > 0 ||
            a->reservation.terms.times > SPEC_TIMES_ONE || sizing_has_long_prompt(a)) &&
           a->api->output == CALL_OUTPUT_TEXT && a->api->bound == NULL &&
           !attempt_is_passthrough(a);
}

static i128 sizing_need(const struct attempt_sizing *s)
{
    return bound_for_budget(&s->attempt->reservation.bound, &s->budget->spec);
}

/* Recomputes the bound for @output tokens in each choice. */
static void sizing_set_output(struct attempt *a, int64_t output)
{
    a->reservation.output_bound = output;
    attempt_bound_of(a, a->reservation.outputs * output);
    attempt_meter_begin(a);
}

/* --- start and end --- */

static void sizing_on_pause(struct timer *t)
{
    attempt_resume(CONTAINER_OF(t, struct attempt_sizing, timer)->attempt, STEP_AGAIN);
}

static struct attempt_sizing *sizing_of(struct attempt *a)
{
    static const struct prefixes unread;
    struct attempt_sizing *s = a->reservation.sizing;
    uint64_t client_ms = a->req->timeout_ms / 2;

    if (s == NULL) {
        s = a->reservation.sizing = arena_zalloc(&a->arena, sizeof *s);
        s->attempt = a;
        s->prompt.prefixes = &unread;
        s->wait_until_ms =
            loop_now_ms(a->worker->loop) +
            (client_ms > 0 && client_ms < SIZING_WAIT_MS ? client_ms : SIZING_WAIT_MS);
        s->pause_ms = SIZING_PAUSE_MS;
        timer_init(&s->timer, a->worker->loop, sizing_on_pause);
    }
    return s;
}

struct attempt_sizing *sizing_for_limits(struct attempt *a)
{
    struct attempt_sizing *s = sizing_of(a);

    s->is_for_limits = true;
    return s;
}

static void sizing_leave(struct attempt_sizing *s)
{
    if (s->joined) {
        survey_leave(s->attempt->worker->gov, s->budget->acct, SURVEY_SEEKER);
        s->joined = false;
    }
}

/* What was given up for another budget stays given up. */
static void sizing_aim_at(struct attempt_sizing *s, const struct view_budget *b)
{
    if (s->budget != b) {
        sizing_leave(s);
        s->budget = b;
        s->crowd.peak = -1;
        s->wanted_output = s->attempt->reservation.output_bound;
    }
    if (!s->joined) {
        survey_join(s->attempt->worker->gov, b->acct, SURVEY_SEEKER);
        s->joined = true;
    }
    s->needs = SIZING_SURVEY;
}

void sizing_on_reserved(struct attempt *a)
{
    const struct view_path *path = &a->req->budgets;
    struct attempt_sizing *s = a->reservation.sizing;

    sizing_leave(s);
    s->held = arena_alloc(&a->arena, path->n * sizeof *s->held);
    for (; s->n_held < path->n; s->n_held++) {
        s->held[s->n_held] = path->budgets[s->n_held]->acct;
        survey_join(a->worker->gov, s->held[s->n_held], SURVEY_HOLDER);
    }
}

void sizing_end(struct attempt *a)
{
    struct attempt_sizing *s = a->reservation.sizing;

    if (s == NULL) {
        return;
    }
    if (s->survey != NULL) {
        survey_cancel(s->survey);
        s->survey = NULL;
    }
    timer_stop(&s->timer);
    sizing_prompt_stop(s);
    sizing_leave(s);
    while (s->n_held > 0) {
        survey_leave(a->worker->gov, s->held[--s->n_held], SURVEY_HOLDER);
    }
}

/* Returns how many requests like this one @b has room for. */
static double sizing_room(const struct attempt *a, const struct view_budget *b)
{
    i128 need = bound_for_budget(&a->reservation.bound, &b->spec);

    return need > 0 && sizing_can_help(a, b) ? (double)survey_room(a->worker->gov, b) / (double)need
                                             : SIZING_NOTABLE;
}

/* Aims at the tightest budget that has not had its turn. Returns false if none is tight. */
static bool sizing_aim_at_next(struct attempt *a)
{
    const struct view_path *path = &a->req->budgets;
    const uint64_t visited = a->reservation.sizing != NULL ? a->reservation.sizing->visited : 0;
    double fewest = SIZING_NOTABLE;
    size_t tightest = 0;

    static_assert(PATH_BUDGETS_MAX <= 64, "each budget has a bit");
    for (size_t i = 0; i < path->n; i++) {
        double room = visited >> i & 1 ? fewest : sizing_room(a, path->budgets[i]);
        if (room < fewest) {
            fewest = room;
            tightest = i;
        }
    }
    if (fewest < SIZING_NOTABLE) {
        (void)sizing_of(a);
    }
    if (fewest >= SIZING_LARGE) {
        return false;
    }
    a->reservation.sizing->visited |= 1ull << tightest;
    sizing_aim_at(a->reservation.sizing, path->budgets[tightest]);
    return true;
}

/* A limit that is lowered anyway, or whose child key asks for that, is made to fit every budget. */
static bool sizing_clamps_all(const struct attempt *a)
{
    const struct view_path *path = &a->req->budgets;
    const struct view_child *child = a->req->caller.key->child;

    for (size_t i = 0; i < path->n; i++) {
        const struct view_budget *b = path->budgets[i];
        if (b->spec.clamp && path->n > 1 &&
            ((child != NULL && b == child->budget) || sizing_room(a, b) < 1)) {
            return true;
        }
    }
    return false;
}

/* --- deciding --- */

static void sizing_on_survey(void *owner, const struct survey_result *result)
{
    struct attempt_sizing *s = owner;
    int64_t peak = s->crowd.peak;

    s->survey = NULL;
    s->crowd = *result;
    if (s->attempt->reservation.hosted.surplus != NULL && s->budget->spec.allowance == 0) {
        s->crowd.left -= bound_for_budget(s->attempt->reservation.hosted.surplus, &s->budget->spec);
    }
    /* Later surveys include this request's own first one, and would hide that the crowd grows. */
    s->crowd.peak = peak >= 0 ? peak : result->peak;
    s->needs = SIZING_DECISION;
    attempt_resume(s->attempt, STEP_AGAIN);
}

/* This node's copy of the ledger may be behind the leader, whose refusal then says more. */
static i128 sizing_left(const struct attempt_sizing *s)
{
    const struct view_budget *b = s->budget;
    i128 left = s->crowd.left;

    if (b->spec.share_millionth > 0) {
        left = i128_min(left, survey_room(s->attempt->worker->gov, b));
    }
    return s->refusals > 0 && s->why.code == GOV_EXCEEDED
               ? i128_min(left, s->why.left - s->why.surplus)
               : left;
}

static bool sizing_fits(struct attempt_sizing *s, i128 amount)
{
    sizing_set_output(s->attempt, s->wanted_output);
    return sizing_need(s) <= amount && (s->refused == 0 || sizing_need(s) < s->refused);
}

/* If not even an empty prompt fits, the request is not worth showing to the provider. */
static bool sizing_is_hopeless(const struct attempt_sizing *s, i128 left)
{
    const struct attempt *a = s->attempt;
    const struct spec_budget *b = &s->budget->spec;

    return b->unit == UNIT_OUTPUT_TOKENS ||
           (a->reservation.hosted.runs == 0 &&
            attempt_bound_counted(a, budget_counted(b), SIZING_PROMPT_TOKENS_MIN / 4, 1) > left);
}

static void sizing_allow_tools(struct attempt_sizing *s)
{
    struct attempt *a = s->attempt;
    const struct attempt_reservation before = a->reservation;

    if (attempt_bound_allow_tools(a)) {
        sizing_set_output(a, s->wanted_output);
        if (sizing_need(s) >= bound_for_budget(&before.bound, &s->budget->spec)) {
            a->reservation = before;
        }
    }
}

static void sizing_pin_tier(struct attempt_sizing *s)
{
    struct attempt *a = s->attempt;

    if (s->budget->spec.unit == UNIT_USD && attempt_pin_tier(a)) {
        record_why(a->req->record, "service_tier was set to default to fit the budget %.*s.",
                   SLICE_FMT(s->budget->name));
    }
}

static enum step_result sizing_survey(struct attempt_sizing *s)
{
    static_assert(PREFIXES_MAX <= SURVEY_IDS_MAX, "one survey asks for all prefixes");
    s->survey = survey_start(s->attempt->worker->gov, s->budget, s->prompt.prefixes->ids,
                             s->prompt.prefixes->n, sizing_on_survey, s);
    return STEP_WAIT;
}

static enum step_result sizing_pause(struct attempt_sizing *s)
{
    struct attempt *a = s->attempt;

    if (s->pause_ms == SIZING_PAUSE_MS) {
        record_why(a->req->record, "Waited for requests in flight to release the budget %.*s.",
                   SLICE_FMT(s->budget->name));
    }
    timer_start(&s->timer, s->pause_ms / 2 + rng_below(&a->worker->rng, s->pause_ms));
    s->pause_ms =
        s->pause_ms * 3 / 2 < SIZING_PAUSE_MS_MAX ? s->pause_ms * 3 / 2 : SIZING_PAUSE_MS_MAX;
    s->refused = 0;
    s->needs = SIZING_SURVEY;
    return STEP_WAIT;
}

/* Whether the request was refused because another took the same share, which is free again. */
static bool sizing_lost_race(const struct attempt_sizing *s)
{
    return clamp_is_allowed(s->attempt, s->budget) && s->why.code == GOV_RESERVED &&
           s->refusals <= SIZING_RACES_MAX && (s->crowd.seekers > 1 || s->crowd.peak > 1) &&
           sizing_need(s) <= s->crowd.left - s->crowd.busy;
}

static bool sizing_fits_share(struct attempt_sizing *s, i128 left)
{
    sizing_set_output(s->attempt, s->wanted_output);
    return sizing_fits(s, clamp_share(s->attempt, s->budget, &s->crowd, left));
}

static enum step_result sizing_decide(struct attempt_sizing *s)
{
    struct attempt *a = s->attempt;
    const i128 left = sizing_left(s), unused = i128_min(left, s->crowd.left - s->crowd.busy);
    const bool clamps = clamp_is_allowed(a, s->budget);
    bool can_wait =
        loop_now_ms(a->worker->loop) < s->wait_until_ms && s->crowd.seekers <= SIZING_WAITERS_MAX;

    sizing_prompt_apply(s);
    if (!sizing_fits_share(s, left) && !sizing_is_hopeless(s, left)) {
        if (sizing_prompt_count(s) || !sizing_prompt_read_pdfs(s)) {
            s->needs = SIZING_SURVEY;
            return STEP_WAIT;
        }
        sizing_prompt_apply(s);
    }
    if (clamps ? !sizing_fits_share(s, left) : !sizing_fits(s, unused)) {
        sizing_pin_tier(s);
    }
    if (!sizing_fits(s, unused)) {
        sizing_allow_tools(s);
    }
    if (clamps && sizing_need(s) > clamp_share(a, s->budget, &s->crowd, left) &&
        !clamp_to_share(a, s->budget, &s->crowd, left, can_wait)) {
        return sizing_pause(s);
    }
    sizing_set_output(a, a->reservation.output_bound);
    s->needs = SIZING_NOTHING;
    if (s->refused == 0) {
        return sizing_aim_at_next(a) ? sizing_survey(s) : STEP_NEXT;
    }
    if (sizing_need(s) < s->refused || (can_wait && sizing_lost_race(s))) {
        return STEP_NEXT;
    }
    sizing_set_output(a, s->refused_output); /* Nothing has helped, so the refusal stands. */
    return attempt_budget_refused(a, &s->why) ? STEP_AGAIN : STEP_REFUSED;
}

enum step_result sizing_run(struct attempt *a)
{
    struct attempt_sizing *s = a->reservation.sizing;

    if (s == NULL || s->is_for_limits) {
        a->reservation.clamps_all = sizing_clamps_all(a);
        (void)sizing_aim_at_next(a);
    }
    s = a->reservation.sizing;
    if (s != NULL) {
        s->is_for_limits = false;
    }
    if (s != NULL && sizing_has_long_prompt(a) && !sizing_prompt_read(s)) {
        return STEP_WAIT;
    }
    if (s == NULL || s->needs == SIZING_NOTHING) {
        return STEP_NEXT;
    }
    return s->needs == SIZING_DECISION ? sizing_decide(s) : sizing_survey(s);
}

bool sizing_after_refusal(struct attempt *a, const struct gov_refusal *why)
{
    const struct view_path *path = &a->req->budgets;
    struct attempt_sizing *s;
    size_t i = 0;

    while (i < path->n && !slice_eq(path->budgets[i]->name, slice_str(why->budget))) {
        i++;
    }
    if (!gov_refusal_is_for_credit(why) || i == path->n || !sizing_can_help(a, path->budgets[i])) {
        return false;
    }
    s = sizing_of(a);
    if (s->refusals == SIZING_REFUSALS_MAX) {
        return false;
    }
    sizing_aim_at(s, path->budgets[i]);
    s->refusals++;
    s->why = *why;
    s->refused = sizing_need(s);
    s->refused_output = a->reservation.output_bound;
    return true;
}

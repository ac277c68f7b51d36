/* What this node can tell of all budgets of a request at once, without a survey or a wait. */
#include "node/gov/view/view_child.h"
#include "node/pipeline/attempt/money/rate_bound.h"
#include "node/pipeline/attempt/money/sizing.h"

/* Above this part of a budget, the prompt's count is remembered for a later turn. */
#define SIZING_NOTABLE 1024
/* Below this part, it is a trifle: over a thousand would have to hang to fill a stake. */
#define SIZING_TRIFLE      16384
#define SIZING_LARGER_PART 4 /* A repeat is worth it if it gets this part more. */

/* Whether the request is above the part @n of what @b has room for. */
static bool sizing_is_above(const struct attempt *a, const struct view_budget *b, int64_t n)
{
    const i128 need = admission_need(&a->admission, &b->spec);

    return need > 0 && need * n > survey_room(a->worker->gov, b);
}

static bool sizing_may_lower(const struct attempt *a, const struct view_budget *b)
{
    return clamp_is_allowed(&a->admission, b) && admission_can_shrink(&a->admission, b);
}

/* A limit that is lowered anyway, or whose child key asks for that, is made to fit every budget. */
static bool sizing_clamps_all(const struct attempt *a)
{
    const struct view_path *path = &a->req->budgets;
    const struct view_child *child = a->req->caller.key->child;

    for (size_t i = 0; i < path->n; i++) {
        const struct view_budget *b = path->budgets[i];
        if (b->spec.clamp && path->n > 1 &&
            ((child != NULL && b == child->budget) ||
             (admission_can_shrink(&a->admission, b) && sizing_is_above(a, b, 1)))) {
            return true;
        }
    }
    return false;
}

void sizing_begin(struct attempt *a)
{
    const struct view_path *path = &a->req->budgets;
    struct admission *x = &a->admission;
    const bool is_failing = target_health_is_suspect(a) && target_health_of(a).has_failing_probes;
    const bool spares_rate =
        x->in.is_open_ended && admission_adds_limit(x) && rate_bound_added_output(a) > 0;

    x->clamps_all = sizing_clamps_all(a);
    for (size_t i = 0; i < path->n; i++) {
        const struct view_budget *b = path->budgets[i];
        const i128 need = b->spec.mode == SPEC_MODE_HARD && b->spec.unit != UNIT_REQUESTS
                              ? admission_need(x, &b->spec)
                              : 0;
        const i128 room = need > 0 ? survey_room(a->worker->gov, b) : 0;
        struct attempt_sizing *s;

        if (need == 0 || (need * SIZING_TRIFLE <= room && !is_failing && !spares_rate) ||
            (need > room && (!admission_can_shrink(x, b) || admission_is_smallest(x)))) {
            continue; /* The ledger refuses the latter, unless this node's figure is old. */
        }
        s = sizing_of(a);
        exposure_add(&s->exposure, a, b, room);
        s->is_notable =
            s->is_notable || (need * SIZING_NOTABLE > room && admission_can_shrink(x, b));
    }
}

bool sizing_is_doomed(const struct attempt_sizing *s)
{
    const struct attempt *a = s->attempt;
    const struct admission *x = &a->admission;
    const struct view_path *path = &a->req->budgets;

    for (size_t i = 0; i < path->n; i++) {
        const struct view_budget *b = path->budgets[i];
        const bool is_other = b != s->budget && b->spec.mode == SPEC_MODE_HARD;
        const i128 room = is_other ? i128_max(0, survey_room(a->worker->gov, b)) : 0;

        if (is_other && admission_need(x, &b->spec) > room &&
            (!sizing_may_lower(a, b) ||
             admission_need_for(x, &b->spec, x->facts.prompt, clamp_useful(x)) > room)) {
            return true;
        }
    }
    return false;
}

bool sizing_expects_limit(const struct attempt *a)
{
    const struct view_path *path = &a->req->budgets;

    for (size_t i = 0; i < path->n; i++) {
        if (sizing_may_lower(a, path->budgets[i]) &&
            (admission_adds_limit(&a->admission) ||
             sizing_is_above(a, path->budgets[i], RISK_WHOLE_PART))) {
            return true;
        }
    }
    return false;
}

int64_t sizing_larger_output(const struct attempt *a)
{
    const struct view_path *path = &a->req->budgets;
    const struct admission *x = &a->admission;
    int64_t larger = x->facts.output + x->facts.output / SIZING_LARGER_PART;
    struct survey_result known;

    if (x->lowered_for == NULL || a->reservation.sizing == NULL) {
        return 0;
    }
    larger = MIN(larger, a->reservation.sizing->asked_output);
    for (size_t i = 0; i < path->n; i++) {
        const struct view_budget *b = path->budgets[i];
        const i128 need = admission_need_for(x, &b->spec, x->facts.prompt, larger);

        survey_guess(a->worker->gov, b, b->acct, NULL, 0, &known);
        if (admission_can_shrink(x, b) &&
            (need > survey_room(a->worker->gov, b) ||
             need * (a->terms.has_fallback ? 2 : 1) > known.left - admission_need(x, &b->spec))) {
            return 0;
        }
    }
    return larger;
}

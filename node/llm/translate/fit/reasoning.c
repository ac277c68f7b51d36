/* Fits the output limit, and maps the client's reasoning controls to those of the model. The output
 * limit includes the reasoning in every dialect. */
#include "node/llm/translate/fit/fit_i.h"

#define OUTPUT_DEFAULT 32000 /* For a model that requires a limit and whose own is unknown. */

static void reasoning_fit_limit(struct fit *f)
{
    const struct model_profile *p = f->p;
    struct conv *c = f->c;

    if (p->output_max > 0 && c->max_output > p->output_max) {
        c->max_output = p->output_max;
        conv_ignore(c, "max_tokens");
    } else if (c->max_output > 0 && c->max_output < p->output_min) {
        c->max_output = p->output_min;
        conv_ignore(c, "max_tokens");
    }
    if (c->max_output >= 0 || fit_is_repair(f) ||
        (!p->output_required && f->dialect != DIALECT_ANTHROPIC)) {
        return;
    }
    if (f->to->max_output > 0 || p->output_max > 0) {
        c->max_output = f->to->max_output > 0 ? f->to->max_output : p->output_max;
    } else if (f->dialect == DIALECT_ANTHROPIC || p->reasoning != 0) {
        c->max_output = OUTPUT_DEFAULT; /* Every Claude model that reasons allows this much. */
    }
}

/* What the client asked for. */
struct wish {
    enum conv_effort effort;
    int64_t budget;
    bool automatic;
};

static void reasoning_report(struct fit *f, const struct wish *w)
{
    bool disabled = f->client == DIALECT_ANTHROPIC && w->effort == CONV_EFFORT_NONE;

    if (w->budget >= 0 || w->automatic || disabled) {
        conv_ignore(f->c, "thinking");
    }
    if (w->effort != CONV_EFFORT_UNSET && !disabled) {
        conv_ignore(f->c, "reasoning_effort");
    }
}

/* Whether the controls go into fields that the profile names, and not into those of the API. */
static bool reasoning_has_own_fields(const struct fit *f)
{
    return (f->dialect == DIALECT_OPENAI || f->dialect == DIALECT_BEDROCK) &&
           profile_has_reasoning_fields(f->p);
}

/* --- effort levels --- */

bool fit_accepts_effort(const struct model_profile *p, int effort)
{
    return effort >= CONV_EFFORT_NONE && effort <= CONV_EFFORT_MAX &&
           (p->efforts & 1u << (effort - CONV_EFFORT_NONE)) != 0;
}

/* An output limit is never given up for an effort level, because a reservation may rely on it. */
static bool reasoning_allows(const struct fit *f, int effort)
{
    const struct conv *c = f->c;

    return fit_accepts_effort(f->p, effort) &&
           (!(f->p->efforts_without_limit & 1u << (effort - CONV_EFFORT_NONE)) ||
            (c->max_output < 0 && !f->to->limited &&
             c->temperature.n + c->top_p.n + c->top_k.n == 0));
}

/* Returns the accepted level that is closest to @effort, but never `none`. Of two, the one toward
 * `high` wins. */
static enum conv_effort reasoning_nearest(const struct fit *f, enum conv_effort effort)
{
    int toward = effort > CONV_EFFORT_HIGH ? -1 : 1;

    for (int step = 0; step < CONV_EFFORT_MAX; step++) {
        for (int side = 1; side >= -1; side -= 2) {
            int level = (int)effort + side * toward * step;
            if (level != CONV_EFFORT_NONE && reasoning_allows(f, level)) {
                return (enum conv_effort)level;
            }
        }
    }
    return CONV_EFFORT_UNSET;
}

static void reasoning_by_effort(struct fit *f, const struct wish *w)
{
    struct conv *c = f->c;
    enum conv_effort effort = w->effort;
    const bool only_effort = fit_is_openai(f) || reasoning_has_own_fields(f);

    if (effort == CONV_EFFORT_UNSET && w->budget > 0) {
        effort = w->budget < 2048   ? CONV_EFFORT_LOW
                 : w->budget < 8192 ? CONV_EFFORT_MEDIUM
                                    : CONV_EFFORT_HIGH;
    } else if (effort == CONV_EFFORT_UNSET && only_effort) {
        effort = CONV_EFFORT_MEDIUM; /* These APIs have no other way to turn reasoning on. */
    } else if (w->budget > 0) {
        conv_ignore(c, "thinking.budget_tokens");
    }
    if (effort != CONV_EFFORT_UNSET) {
        c->effort = reasoning_nearest(f, effort);
    }
    if (w->effort != CONV_EFFORT_UNSET && c->effort != w->effort) {
        conv_ignore(c, "reasoning_effort");
    }
    /* In the Messages API, an effort alone does not turn thinking on. */
    c->thinking_auto = !only_effort && (f->client != DIALECT_ANTHROPIC || w->automatic ||
                                        w->budget > 0 || !fit_is_claude_api(f));
}

/* --- budgets --- */

/* With a budget, Claude must start its turn with reasoning, and a turn includes all its tool
 * calls. A turn that another model or the client began has none. */
static bool reasoning_starts_turn(const struct conv *c)
{
    const struct conv_turn *first = NULL, *last = NULL;

    for (const struct conv_turn *t = c->turns; t != NULL; last = t, t = t->next) {
        if (t->role == CONV_USER && t->parts->kind != CONV_RESULT) {
            first = NULL;
        } else if (t->role == CONV_ASSISTANT && first == NULL) {
            first = t;
        }
    }
    return first == NULL || (first->parts->kind == CONV_THINKING && last->role != CONV_ASSISTANT);
}

/* Returns the budget to send, or -1 if the request leaves no room for one. */
static int64_t reasoning_budget(const struct fit *f, const struct wish *w)
{
    /* clang-format off */
    static const int64_t by_effort[][2] = { /* For Gemini and for Claude. */
        [CONV_EFFORT_UNSET] = {8192, 4096},  [CONV_EFFORT_MINIMAL] = {1024, 1024},
        [CONV_EFFORT_LOW] = {1024, 1024},    [CONV_EFFORT_MEDIUM] = {8192, 2048},
        [CONV_EFFORT_HIGH] = {24576, 4096},  [CONV_EFFORT_XHIGH] = {24576, 8192},
        [CONV_EFFORT_MAX] = {24576, 16384}};
    /* clang-format on */
    const struct model_profile *p = f->p;
    bool claude =
        reasoning_has_own_fields(f) ? p->maker == PROFILE_ANTHROPIC : fit_is_claude_api(f);
    int64_t budget = w->budget > 0 ? w->budget : by_effort[w->effort][claude];
    int64_t limit = f->c->max_output;

    if (f->to->max_output > 0 && (limit < 0 || f->to->max_output < limit)) {
        limit = f->to->max_output;
    }
    if (claude && limit >= 0 && budget >= limit) {
        budget = limit / 2; /* The other half is left for the answer. */
    }
    budget = budget < p->budget_min ? p->budget_min : budget;
    budget = p->budget_max > 0 && budget > p->budget_max ? p->budget_max : budget;
    return claude && ((limit >= 0 && budget >= limit) || !reasoning_starts_turn(f->c) ||
                      f->c->choice >= CONV_CHOICE_ANY)
               ? -1
               : budget;
}

static void reasoning_by_budget(struct fit *f, const struct wish *w, int64_t budget)
{
    struct conv *c = f->c;

    c->thinking_auto = f->dialect == DIALECT_GEMINI;
    if (c->thinking_auto && w->budget < 0 && w->effort == CONV_EFFORT_UNSET) {
        return;
    }
    c->thinking = budget;
    if (w->budget > 0 && budget != w->budget) {
        conv_ignore(c, "thinking.budget_tokens");
    }
    if (w->budget <= 0 || w->effort == CONV_EFFORT_UNSET) {
        return;
    }
    if ((f->p->reasoning & PROFILE_BY_ADAPTIVE) && fit_accepts_effort(f->p, (int)w->effort)) {
        c->effort = w->effort;
    } else {
        conv_ignore(c, "reasoning_effort");
    }
}

/* --- on and off --- */

/* Returns the controls that both the model and its dialect have. */
static unsigned reasoning_controls(const struct fit *f)
{
    unsigned controls = f->p->reasoning;

    if (reasoning_has_own_fields(f)) {
        const bool has_effort = f->dialect == DIALECT_OPENAI || f->p->effort_field.n > 0;
        return controls & ((has_effort ? PROFILE_BY_EFFORT : 0u) |
                           (f->p->budget_field.n > 0 ? PROFILE_BY_BUDGET : 0u) |
                           (f->p->reasoning_on.n > 0 ? PROFILE_BY_ADAPTIVE : 0u));
    }
    if (fit_is_openai(f)) {
        return controls & PROFILE_BY_EFFORT;
    }
    /* Claude's effort alone does not control thinking. */
    return fit_is_claude_api(f) && !(controls & PROFILE_BY_ADAPTIVE) ? controls & PROFILE_BY_BUDGET
                                                                     : controls;
}

/* Providers reject an effort beside a budget, so one is chosen: the kind that the client gave.
 * @budget is -1 if none can be sent. */
static bool reasoning_by_own_fields(struct fit *f, const struct wish *w, unsigned controls,
                                    int64_t budget)
{
    const bool has_effort = w->effort != CONV_EFFORT_UNSET;
    const bool by_effort = (controls & PROFILE_BY_EFFORT) != 0;
    const bool needs_amount = has_effort || w->budget > 0 || !(controls & PROFILE_BY_ADAPTIVE);
    struct conv *c = f->c;

    if (needs_amount && budget >= 0 && (!by_effort || (w->budget > 0 && !has_effort))) {
        reasoning_by_budget(f, w, budget);
        return true;
    }
    if (needs_amount && by_effort) {
        reasoning_by_effort(f, w);
        return true;
    }
    c->thinking_auto = (controls & PROFILE_BY_ADAPTIVE) != 0;
    if (c->thinking_auto && has_effort) {
        conv_ignore(c, "reasoning_effort");
    }
    if (c->thinking_auto && w->budget > 0) {
        conv_ignore(c, "thinking.budget_tokens");
    }
    return c->thinking_auto;
}

/* Returns false if the model cannot be asked to reason in this request. */
static bool reasoning_turn_on(struct fit *f, const struct wish *w)
{
    unsigned controls = reasoning_controls(f);
    bool by_level = (controls & (PROFILE_BY_EFFORT | PROFILE_BY_ADAPTIVE)) != 0;
    int64_t budget = controls & PROFILE_BY_BUDGET ? reasoning_budget(f, w) : -1;
    const struct conv *c = f->c;

    if ((c->choice >= CONV_CHOICE_ANY && !f->p->forced_with_reasoning) ||
        (c->tools != NULL && !f->p->effort_with_tools)) {
        return false;
    }
    if (reasoning_has_own_fields(f)) {
        return reasoning_by_own_fields(f, w, controls, budget);
    }
    /* An unknown server may reject an effort, so none is made up for it. A router adapts it. */
    if (f->dialect == DIALECT_OPENAI && f->p->maker == PROFILE_OTHER && !f->p->reasoning_details &&
        w->budget < 0 && w->effort == CONV_EFFORT_UNSET) {
        return false;
    }
    if (budget >= 0 && (w->budget > 0 || !by_level)) {
        reasoning_by_budget(f, w, budget);
    } else if (by_level) {
        reasoning_by_effort(f, w);
    }
    return budget >= 0 || by_level;
}

static bool reasoning_has_off_switch(const struct fit *f)
{
    if (reasoning_has_own_fields(f)) {
        return f->p->reasoning_off.n > 0 || ((reasoning_controls(f) & PROFILE_BY_EFFORT) &&
                                             fit_accepts_effort(f->p, CONV_EFFORT_NONE));
    }
    return !fit_is_openai(f) || fit_accepts_effort(f->p, CONV_EFFORT_NONE);
}

/* Returns false if the model keeps reasoning. It is then asked for as little as possible. */
static bool reasoning_turn_off(struct fit *f)
{
    bool always = f->p->thinking == PROFILE_THINKING_ALWAYS;
    unsigned controls = reasoning_controls(f);
    struct conv *c = f->c;

    if (controls == 0 && !(reasoning_has_own_fields(f) && f->p->reasoning != 0)) {
        return f->p->thinking == PROFILE_THINKING_OFF;
    }
    if (!always && reasoning_has_off_switch(f)) {
        c->effort = CONV_EFFORT_NONE;
        return true;
    }
    if (controls == PROFILE_BY_BUDGET) {
        c->thinking = f->p->budget_min;
    } else if (always && (!reasoning_has_own_fields(f) || (controls & PROFILE_BY_EFFORT)) &&
               (c->tools == NULL || f->p->effort_with_tools)) {
        c->effort = reasoning_nearest(f, CONV_EFFORT_MINIMAL);
    }
    return f->p->thinking == PROFILE_THINKING_OFF;
}

/* --- controls that the client wrote for the provider's API --- */

static bool reasoning_accepts_budget(const struct fit *f, int64_t limit)
{
    const struct model_profile *p = f->p;
    const struct conv *c = f->c;

    if (!(p->reasoning & PROFILE_BY_BUDGET)) {
        return f->dialect == DIALECT_GEMINI && p->reasoning != 0; /* It maps budgets to levels. */
    }
    if (c->thinking < p->budget_min || (p->budget_max > 0 && c->thinking > p->budget_max)) {
        return false;
    }
    /* Interleaved thinking allows a budget above the client's own @limit. */
    return f->dialect == DIALECT_GEMINI ||
           ((c->max_output == limit || c->thinking < c->max_output) &&
            (!f->to->was_rejected ||
             reasoning_budget(f, &(struct wish){.budget = c->thinking}) >= 0));
}

/* Also sets f->reasons. @limit is the output limit before fitting. */
static bool reasoning_is_accepted(struct fit *f, int64_t limit)
{
    const struct model_profile *p = f->p;
    const struct conv *c = f->c;
    const bool claude = f->dialect == DIALECT_ANTHROPIC;
    const bool off = c->thinking == 0 || c->effort == CONV_EFFORT_NONE;
    const bool has_effort = c->effort > (fit_is_openai(f) ? CONV_EFFORT_UNSET : CONV_EFFORT_NONE);

    f->reasons = !off && (p->thinking != PROFILE_THINKING_OFF || c->thinking > 0 ||
                          c->thinking_auto || (has_effort && !claude));
    if (has_effort &&
        !((p->reasoning & PROFILE_BY_EFFORT) && fit_accepts_effort(p, (int)c->effort))) {
        return false;
    }
    if (off) {
        return fit_is_openai(f) || p->thinking != PROFILE_THINKING_ALWAYS;
    }
    if (f->reasons && ((c->tools != NULL && !p->effort_with_tools) ||
                       (c->choice >= CONV_CHOICE_ANY &&
                        (!p->forced_with_reasoning || (claude && c->thinking > 0)) &&
                        (f->to->was_rejected || f->answer != NULL)))) {
        return false;
    }
    if (c->thinking > 0) {
        return reasoning_accepts_budget(f, limit);
    }
    return !claude || !c->thinking_auto || (p->reasoning & PROFILE_BY_ADAPTIVE);
}

/* Returns false if the controls must be mapped like those of a translation. */
static bool reasoning_keep(struct fit *f, int64_t limit)
{
    struct conv *c = f->c;

    if (reasoning_is_accepted(f, limit)) {
        return true;
    }
    /* In the Messages API, an effort alone does not control thinking. */
    if (f->dialect == DIALECT_ANTHROPIC && c->thinking <= 0 && !c->thinking_auto &&
        c->effort > CONV_EFFORT_NONE) {
        c->effort = (f->p->reasoning & PROFILE_BY_EFFORT) ? reasoning_nearest(f, c->effort)
                                                          : CONV_EFFORT_UNSET;
        return reasoning_is_accepted(f, limit);
    }
    return false;
}

int fit_reasoning(struct fit *f)
{
    struct conv *c = f->c;
    const struct wish w = {c->effort, c->thinking, c->thinking_auto};
    const int64_t limit = c->max_output;
    bool on = fit_wants_reasoning(c), off = w.effort == CONV_EFFORT_NONE || w.budget == 0;

    reasoning_fit_limit(f);
    if (fit_is_repair(f) && reasoning_keep(f, limit)) {
        return 0;
    }
    if (c->thinking_between_tools && !(fit_is_claude_api(f) && f->p->maker == PROFILE_ANTHROPIC &&
                                       f->p->thinking == PROFILE_THINKING_ALWAYS)) {
        c->thinking_between_tools = false;
        conv_ignore(c, "thinking.type");
    }
    c->effort = CONV_EFFORT_UNSET;
    c->thinking = -1;
    c->thinking_auto = false;
    f->reasons = f->p->thinking != PROFILE_THINKING_OFF;
    if (on && reasoning_turn_on(f, &w)) {
        f->reasons = true;
    } else if (off) {
        f->reasons = !reasoning_turn_off(f);
    } else if (f->reasons && c->tools != NULL && !f->p->effort_with_tools &&
               fit_accepts_effort(f->p, CONV_EFFORT_NONE)) {
        /* The provider rejects even the model's default effort beside tools. */
        c->effort = CONV_EFFORT_NONE;
        f->reasons = false;
        conv_ignore(c, "reasoning_effort");
    } else if (f->p->thinking == PROFILE_THINKING_ON && c->choice >= CONV_CHOICE_ANY &&
               !f->p->forced_with_reasoning && reasoning_turn_off(f)) {
        /* The provider rejects a forced tool call even if the model reasons only by default. */
        f->reasons = false;
        if (!on) {
            conv_ignore(c, "thinking");
        }
    }
    if ((off && f->reasons) ||
        (on && c->effort <= CONV_EFFORT_NONE && c->thinking < 0 && !c->thinking_auto)) {
        reasoning_report(f, &w);
    }
    return 0;
}

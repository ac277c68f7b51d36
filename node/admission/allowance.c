/* Decides where an allowance is reserved in place of a bound. A provider can bill more than an
 * allowance, so a budget that has none always reserves the bound.
 *
 * The kinds of allowance are ordered, and a wider one includes the narrower ones. An attempt has
 * two of them: `kind` for the budgets that allow so much, and `others`, which all budgets allow.
 * The attempt's bound goes by `kind`, and the stricter budgets reserve the `surplus` on top. With
 * a worst case of 40 USD and a bound of 3 under the team's allowance, the team's budget reserves
 * 3, and an organization's budget without an allowance 3 + 37. */
#include "node/admission/admission.h"
#include "node/gov/view/view_child.h"
#include "node/gov/view/view_margin.h"

static bool allowance_applies(const struct spec_budget *b)
{
    return b->mode == SPEC_MODE_HARD && b->unit != UNIT_REQUESTS;
}

const struct view_budget *admission_forbids(const struct admission *x, enum allowance kind)
{
    const struct view_path *path = x->in.budgets;

    for (size_t i = 0; i < path->n; i++) {
        const struct spec_budget *b = &path->budgets[i]->spec;
        if (allowance_applies(b) && budget_allows(b) < kind) {
            return path->budgets[i];
        }
    }
    return NULL;
}

struct quote_policy admission_policy(const struct admission *x, const struct spec_budget *b)
{
    const struct admission_allowance *w = x->allowance;

    if (w == NULL) {
        return (struct quote_policy){ALLOWANCE_NONE, NULL};
    }
    return (struct quote_policy){b == NULL || budget_allows(b) >= w->kind ? w->kind : w->others,
                                 w->amount};
}

i128 admission_need(const struct admission *x, const struct spec_budget *b)
{
    const struct admission_allowance *w = x->allowance;

    return bound_for_budget(&x->bound, b) +
           (w != NULL && budget_allows(b) < w->kind ? bound_for_budget(&w->surplus, b) : 0);
}

i128 admission_need_for(const struct admission *x, const struct spec_budget *b, int64_t prompt,
                        int64_t output)
{
    const struct quote_prices prices = admission_prices(x);
    struct quote_facts facts = x->facts;
    struct bound own, its;

    facts.prompt = prompt;
    facts.output = output;
    facts.metered = false;
    own = its = quote(&facts, &prices, admission_policy(x, NULL));
    if (x->allowance != NULL) {
        its = quote(&facts, &prices, admission_policy(x, b));
    }
    return i128_max(bound_for_budget(&own, b), bound_for_budget(&its, b));
}

/* Returns the present allowance, widened to @kind for the budgets that have that. */
static struct admission_allowance allowance_widen(const struct admission *x, enum allowance kind)
{
    const struct admission_allowance *was = x->allowance;
    const struct view_path *path = x->in.budgets;
    struct admission_allowance w = was != NULL ? *was : (struct admission_allowance){.kind = kind};

    w.kind = kind > w.kind ? kind : w.kind;
    w.others = kind > w.others && admission_forbids(x, kind) == NULL ? kind : w.others;
    for (enum unit u = 0; u < UNIT_N_; u++) {
        const struct view_allowance found =
            view_margin_allowance(x->in.to.view, path, x->in.to.provider->name, x->in.to.model, u);
        w.amount[u] = found.amount;
        if (found.amount > found.configured) {
            w.raised_for = found.account;
        }
    }
    return w;
}

bool admission_allow_unbounded(struct admission *x, enum allowance kind)
{
    const struct admission_allowance w = allowance_widen(x, kind);

    if (w.others >= kind) {
        x->allowance = arena_dup(x->arena, &w, sizeof w);
    }
    return w.others >= kind;
}

void admission_allow(struct admission *x, enum allowance kind)
{
    const struct view_child *child = x->in.key->child;
    const struct view_path *path = x->in.budgets;
    struct admission_allowance *was = x->allowance, w = allowance_widen(x, kind);

    /* hosted_tool_allowance counts only if all budgets have it, or the child key does. */
    if (kind == ALLOWANCE_TOOLS && w.others < kind &&
        (child == NULL || child->budget->spec.allowance == 0)) {
        return;
    }
    for (size_t i = 0; i < path->n; i++) {
        const struct spec_budget *b = &path->budgets[i]->spec;
        i128 with;
        if (!allowance_applies(b) || budget_allows(b) < kind) {
            continue;
        }
        x->allowance = &w;
        with = admission_need_for(x, b, x->facts.prompt, x->facts.output);
        x->allowance = was;
        if (with < admission_need_for(x, b, x->facts.prompt, x->facts.output)) {
            x->allowance = arena_dup(x->arena, &w, sizeof w);
            return;
        }
    }
}

/* Decides where an allowance is reserved in place of a bound. A provider can bill more than an
 * allowance, so a budget that has none always reserves the bound. */
#include "node/gov/view/view_child.h"
#include "node/gov/view/view_margin.h"
#include "node/pipeline/attempt/attempt.h"

static bool allowance_applies(const struct spec_budget *b)
{
    return b->mode == SPEC_MODE_HARD && b->unit != UNIT_REQUESTS;
}

const struct view_budget *attempt_forbids(const struct attempt *a, enum allowance kind)
{
    const struct view_path *path = &a->req->budgets;

    for (size_t i = 0; i < path->n; i++) {
        const struct spec_budget *b = &path->budgets[i]->spec;
        if (allowance_applies(b) && budget_allows(b) < kind) {
            return path->budgets[i];
        }
    }
    return NULL;
}

struct quote_policy attempt_policy(const struct attempt *a, const struct spec_budget *b)
{
    const struct attempt_allowance *x = a->reservation.allowance;

    if (x == NULL) {
        return (struct quote_policy){ALLOWANCE_NONE, NULL};
    }
    return (struct quote_policy){b == NULL || budget_allows(b) >= x->kind ? x->kind : x->others,
                                 x->amount};
}

i128 attempt_need(const struct attempt *a, const struct spec_budget *b)
{
    const struct attempt_allowance *x = a->reservation.allowance;

    return bound_for_budget(&a->reservation.bound, b) +
           (x != NULL && budget_allows(b) < x->kind ? bound_for_budget(&x->surplus, b) : 0);
}

i128 attempt_need_for(const struct attempt *a, const struct spec_budget *b, int64_t prompt,
                      int64_t output)
{
    const struct quote_prices prices = attempt_prices(a);
    struct quote_facts facts = a->reservation.facts;
    struct bound own, its;

    facts.prompt = prompt;
    facts.output = output;
    facts.metered = false;
    own = its = quote(&facts, &prices, attempt_policy(a, NULL));
    if (a->reservation.allowance != NULL) {
        its = quote(&facts, &prices, attempt_policy(a, b));
    }
    return i128_max(bound_for_budget(&own, b), bound_for_budget(&its, b));
}

/* Returns the present allowance, widened to @kind for the budgets that have that. */
static struct attempt_allowance allowance_widen(const struct attempt *a, enum allowance kind)
{
    const struct attempt_allowance *was = a->reservation.allowance;
    const struct view_path *path = &a->req->budgets;
    struct attempt_allowance x = was != NULL ? *was : (struct attempt_allowance){.kind = kind};

    x.kind = kind > x.kind ? kind : x.kind;
    x.others = kind > x.others && attempt_forbids(a, kind) == NULL ? kind : x.others;
    for (enum unit u = 0; u < UNIT_N_; u++) {
        const struct view_allowance found = view_margin_allowance(
            a->view, path, a->candidate.provider->name, a->candidate.model, u);
        x.amount[u] = found.amount;
        if (found.amount > found.configured) {
            x.raised_for = found.account;
        }
    }
    return x;
}

bool attempt_allow_unbounded(struct attempt *a, enum allowance kind)
{
    const struct attempt_allowance x = allowance_widen(a, kind);

    if (x.others >= kind) {
        a->reservation.allowance = arena_dup(&a->arena, &x, sizeof x);
    }
    return x.others >= kind;
}

void attempt_allow(struct attempt *a, enum allowance kind)
{
    const struct view_child *child = a->req->caller.key->child;
    const struct view_path *path = &a->req->budgets;
    struct attempt_reservation *r = &a->reservation;
    struct attempt_allowance *was = r->allowance, x = allowance_widen(a, kind);

    /* hosted_tool_allowance counts only if all budgets have it, or the child key does. */
    if (kind == ALLOWANCE_TOOLS && x.others < kind &&
        (child == NULL || child->budget->spec.allowance == 0)) {
        return;
    }
    for (size_t i = 0; i < path->n; i++) {
        const struct spec_budget *b = &path->budgets[i]->spec;
        i128 with;
        if (!allowance_applies(b) || budget_allows(b) < kind) {
            continue;
        }
        r->allowance = &x;
        with = attempt_need_for(a, b, r->facts.prompt, r->facts.output);
        r->allowance = was;
        if (with < attempt_need_for(a, b, r->facts.prompt, r->facts.output)) {
            r->allowance = arena_dup(&a->arena, &x, sizeof x);
            return;
        }
    }
}

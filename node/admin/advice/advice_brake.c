/* Warnings about budgets that their users can raise. */
#include "base/cure.h"
#include "node/admin/advice/advice_i.h"
#include "raft/state/budget_request.h"

void advice_steps(struct advice *a, struct slice name, const char *cure)
{
    struct spec s;

    if (!advice_read(a, KIND_BUDGET, name, &s) || s.budget.step == 0) {
        return;
    }
    if (!advice_read(a, KIND_SETTING, SLICE(SETTING_SELF_SERVICE), &s) || !s.setting.enabled) {
        cure = arena_printf(&a->arena, "enable the setting self_service%s%s",
                            cure != NULL ? ", and " : "", cure != NULL ? cure : "");
    } else if (cure == NULL) {
        return;
    }
    advice_say(a, slice_str(arena_printf(
                      &a->arena, "budget %.*s: its refusals cannot lead users to self_approve; %s",
                      SLICE_FMT(name), cure)));
}

static bool advice_writes_budget(const struct advice_change *c, struct slice name)
{
    for (size_t i = 0; i < c->n; i++) {
        if (c->ops[i].kind == KIND_BUDGET && slice_eq(c->ops[i].name, name)) {
            return true;
        }
    }
    return false;
}

/* A step is an override, which hides a new limit. No admin has made it, so none expects that. */
void advice_steps_taken(struct advice *a, const struct advice_change *c)
{
    const struct table *requests = fsm_budget_requests(a->f);
    char limit[AMOUNT_TEXT_BYTES];

    for (struct budget_request r = {0}; budget_request_next(requests, fsm_now_ms(a->f), &r);) {
        const struct slice parent = slice_of(r.budget.p, slice_find(r.budget, '/'));
        struct account_view v;
        struct spec s;

        if (r.is_self_approved && (r.until_ms == 0 || r.until_ms > fsm_now_ms(a->f)) &&
            advice_writes_budget(c, parent) && fsm_account_by_budget(a->f, r.budget, &v) == 0 &&
            v.override_until_ms > 0 && advice_read(a, KIND_BUDGET, parent, &s) &&
            (v.limit < s.budget.limit || v.limit > s.budget.limit + s.budget.steps_max) &&
            advice_is_new(a, arena_printf(&a->arena, "steps %.*s", SLICE_FMT(r.budget)))) {
            advice_say(
                a,
                slice_str(arena_printf(
                    &a->arena,
                    "budget %.*s: its user has approved a step, and it keeps the limit %s in this "
                    "window; an admin can run `quoratectl budget override %s --clear --reason "
                    "changed`",
                    SLICE_FMT(r.budget), amount_text(v.limit, unit_decimals(v.unit), limit),
                    cure_quote(&a->arena, r.budget))));
        }
    }
}

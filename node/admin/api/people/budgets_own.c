/* Budgets as their users see them in self-service. Thread: raft. */
#include "node/admin/api/api_i.h"
#include "node/admin/api/budgets.h"
#include "node/admin/self/entitlements.h"
#include "raft/state/credit/credit.h"
#include "raft/state/each/ledger_raise.h"

/* Returns false if @b has no account yet, and then describes the one that it would get. */
static bool budget_own_account(const struct fsm *f, const struct self_budget *b,
                               struct account_view *ret)
{
    const bool has_account = fsm_account_by_budget(f, b->name, ret) == 0;

    if (!has_account) {
        *ret = ledger_raise_unused(f, b->name, &b->spec);
    }
    if (!ret->live) {
        budgets_follow(ret, &b->spec);
    }
    return has_account;
}

struct budget_step budgets_own_step(const struct call *c, const struct self_budget *b)
{
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    struct account_view a;

    if (c->api->cfg.oidc == NULL) {
        return (struct budget_step){
            .refusal = "Without single sign-on, only an admin can raise this budget."};
    }
    if (slice_find(c->self->user, '@') == c->self->user.n) {
        return (struct budget_step){
            .refusal = "This key's user is no single sign-on address. Ask an admin."};
    }
    (void)budget_own_account(f, b, &a);
    if (!b->shows_amounts || a.stated == 0) {
        return (struct budget_step){.refusal = "Only an admin can raise this budget."};
    }
    return budget_step_next(&b->spec, &a, fsm_now_ms(f));
}

static void budget_step_json(struct budget_step step, const struct spec_budget *spec,
                             const struct account_view *a, struct jsonw *w)
{
    jsonw_kobj(w, "self_approve");
    budgets_amount(w, "max_limit", spec->limit + spec->steps_max + a->terms.carry - a->cuts,
                   spec->unit);
    if (step.refusal != NULL) {
        jsonw_kstr(w, "refusal", step.refusal);
    } else {
        budgets_amount(w, "step", step.amount, spec->unit);
        budgets_amount(w, "next_limit", step.limit, spec->unit);
    }
    jsonw_obj_end(w);
}

static void budget_own_json(const struct call *c, struct budget_report *r,
                            const struct self_budget *b, struct jsonw *w)
{
    const struct spec_budget *spec = &b->spec;
    char window[WINDOW_TEXT_BYTES];
    struct account_view a;
    const bool has_account = budget_own_account(r->fsm, b, &a);

    jsonw_obj(w);
    jsonw_kslice(w, "name", b->name);
    if (spec->prepaid) {
        jsonw_kbool(w, "prepaid", true);
    }
    jsonw_kbool(w, "shared", b->value.n + spec->match.user.n + spec->match.key.n == 0);
    jsonw_kstr(w, "unit", unit_name(spec->unit));
    jsonw_kstr(w, "mode", spec_mode_name(spec->mode));
    jsonw_kstr(w, "window", window_text(spec->window.every, spec->window.rolling_ms, window));
    budgets_time(w, "resets_at", a.pending ? 0 : a.resets_at_ms);
    budgets_time(w, "changed_at", has_account ? budgets_changed_ms(r, &a) : 0);
    budgets_write_refusal(r, has_account ? &a : NULL, w);
    a.prepaid = spec->prepaid;
    budgets_write_state(r, &a,
                        has_account ? budgets_is_refusing(r, &a)
                                    : spec->mode == SPEC_MODE_HARD && a.limit <= 0,
                        b->shows_amounts, w);
    if (b->shows_amounts) {
        budgets_amount(w, "limit", a.limit, a.unit);
        budgets_amount(w, "spent", a.posted, a.unit);
        if (a.doubt > 0) {
            budgets_amount(w, "doubt", a.doubt, a.unit);
        }
        if (a.presumed > 0) {
            budgets_amount(w, "presumed", a.presumed, a.unit);
        }
        budgets_amount(w, "left", i128_max(0, a.limit - a.posted - a.presumed), a.unit);
        jsonw_ku64(w, "used_percent", budgets_percent(&a));
    }
    if (b->shows_amounts && spec->step > 0) {
        budget_step_json(budgets_own_step(c, b), spec, &a, w);
    }
    if (b->shows_amounts && spec->prepaid) {
        const struct credit_pending pending = credit_pending_of(r->fsm, b->name);
        const i128 charges = a.posted - pending.pusd;

        budgets_amount(w, "balance", a.limit - charges - a.presumed, a.unit);
        budgets_amount(w, "charges", charges, a.unit);
        budgets_amount(w, "held", pending.jobs, a.unit);
        jsonw_kbool(w, "low", a.limit - a.posted < spec->low_balance);
    }
    jsonw_obj_end(w);
}

void budgets_write_own(struct budget_report *r, const struct self_budgets *own, struct jsonw *w)
{
    jsonw_arr(w);
    for (size_t i = 0; i < own->n; i++) {
        budget_own_json(r->call, r, &own->v[i], w);
    }
    jsonw_arr_end(w);
}

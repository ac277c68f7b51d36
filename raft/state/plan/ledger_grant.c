/* Grants that operators make. A transfer is a negative grant and a positive one, which both end
 * with the window that the money comes from. ledger_adjust.c opens the accounts and keeps the
 * record. */
#include "base/check.h"
#include "base/err.h"
#include "raft/state/approvals/budget_step.h"
#include "raft/state/child/child.h"
#include "raft/state/plan/ledger_plan.h"

/* Beyond the bound, a grant joins one of its kind that has the same end. */
bool ledger_grants_add(struct ledger_grants *all, const struct ledger_grant *g)
{
    struct ledger_grant *like = NULL;
    size_t n_made = 0, i = all->n;

    for (struct ledger_grant *at = all->of; at < all->of + all->n; at++) {
        n_made += at->source != GRANT_FILE;
        if (at->source == g->source && at->is_cut == g->is_cut && at->until_ms == g->until_ms &&
            !at->is_revoked && at->size + g->size <= LEDGER_G_MAX) {
            like = at;
        }
    }
    if (g->source != GRANT_FILE &&
        (n_made >= LEDGER_GRANTS_MADE_MAX || all->n == LEDGER_GRANTS_MAX)) {
        if (like != NULL) {
            like->size += ledger_grant_left(g);
            like->name = like->who = SLICE("");
            like->reason = SLICE("several grants");
        }
        return like != NULL;
    }
    ASSERT(all->n < LEDGER_GRANTS_MAX);
    for (; i > 0 && all->of[i - 1].until_ms > g->until_ms; i--) {
        all->of[i] = all->of[i - 1];
    }
    all->of[i] = *g;
    all->n++;
    return true;
}

static bool grant_spec_of(struct fsm *f, struct slice budget, struct spec *ret)
{
    return fsm_spec_of(f, KIND_BUDGET, slice_of(budget.p, slice_find(budget, '/')), ret);
}

/* A deleted team's account stays for a while, as do those from before a change of `each`. */
static bool grant_finds(struct fsm *f, struct slice name, struct account_view *ret,
                        struct fsm_result *result)
{
    struct spec s;

    if (fsm_account_by_budget(f, name, ret) != 0 || child_is_account(name) ||
        !(ret->live || (fsm_budget_rests(f, name) && grant_spec_of(f, name, &s) &&
                        s.budget.each.n > 0 && !match_is_each_team(s.budget.each)))) {
        fsm_result_fail(result, Q_ENOTFOUND, "budget %.*s does not exist", SLICE_FMT(name));
    }
    return result->status == 0;
}

/* Adds @g to @ret, the grants of @v, unless that refuses it. */
static bool grant_admit(const struct fsm *f, const struct account_view *v,
                        const struct ledger_grant *g, struct ledger_grants *ret,
                        struct fsm_result *result)
{
    struct ledger_account a;
    const bool exists = ledger_account(f, v->acct, &a);

    ASSERT(exists);
    ledger_plan_peek(f, &a, ret);
    if (v->pending) {
        fsm_result_fail(result, Q_EBUSY, "The budget's window is being set up. Try again.");
    } else if (v->stated == 0 && !g->is_cut) {
        fsm_result_fail(result, Q_ECONFLICT,
                        "budget %.*s: a limit or override of 0 stops it, and its grants too; "
                        "change that first",
                        SLICE_FMT(v->budget));
    } else if (g->until_ms <= f->s.now_ms) {
        fsm_result_fail(result, Q_EINVAL, "budget %.*s: the end of the grant is in the past",
                        SLICE_FMT(v->budget));
    } else if (!ledger_grants_add(ret, g)) {
        fsm_result_fail(result, Q_ETOOBIG,
                        "budget %.*s: it has %d grants already; choose the end of one of them",
                        SLICE_FMT(v->budget), LEDGER_GRANTS_MADE_MAX);
    }
    return result->status == 0;
}

static bool grant_can_transfer(struct fsm *f, const struct account_view *v, enum counted *ret)
{
    struct spec s;

    if (v->mode != SPEC_MODE_HARD || v->prepaid || !grant_spec_of(f, v->budget, &s)) {
        return false;
    }
    *ret = budget_counted(&s.budget);
    return v->unit == s.budget.unit;
}

/* Refuses all that could fail on the other side, since this one is applied first. */
static bool grant_check_transfer(struct fsm *f, struct ledger_at *at, const struct account_view *v,
                                 const struct ledger_grant *cut, struct fsm_result *ret)
{
    const i128 unspent = i128_max(0, v->limit - v->posted - v->presumed);
    struct ledger_grant given = *cut;
    char text[AMOUNT_TEXT_BYTES];
    struct ledger_grants theirs;
    enum counted from, to;
    struct account_view other;

    given.is_cut = false;
    if (!grant_finds(f, cut->name, &other, ret)) {
        return false;
    }
    if (other.acct == v->acct || !grant_can_transfer(f, v, &from) ||
        !grant_can_transfer(f, &other, &to) || from != to) {
        fsm_result_fail(ret, Q_EINVAL,
                        "A transfer needs two hard budgets that are not prepaid, and that have the "
                        "same unit and counts.");
    } else if (cut->size > unspent) {
        fsm_result_fail(ret, Q_ECONFLICT, "budget %.*s: only %s %s are neither spent nor promised",
                        SLICE_FMT(v->budget), amount_text(unspent, unit_decimals(v->unit), text),
                        unit_name(v->unit));
    } else if (grant_admit(f, &other, &given, &theirs, ret) &&
               cut->size > ledger_room(f, &at->a, &at->w)) { /* The leader recalls the leases. */
        fsm_result_fail(ret, Q_EAGAIN,
                        "budget %.*s: requests in flight have reserved a part of that; try again, "
                        "or transfer less",
                        SLICE_FMT(v->budget));
    }
    return ret->status == 0;
}

int64_t ledger_grant_apply(struct fsm *f, struct ledger_at *at, const struct cmd *c,
                           struct fsm_result *ret)
{
    const bool is_transfer = c->adjust.what == CMD_ADJUST_TRANSFER;
    struct ledger_grant g = {.source = is_transfer ? GRANT_TRANSFER : GRANT_OPERATOR,
                             .is_cut = !c->adjust.credit,
                             .size = c->adjust.amount,
                             .from_ms = f->s.now_ms,
                             .name = is_transfer ? c->adjust.to : SLICE(""),
                             .who = c->adjust.who,
                             .reason = c->adjust.reason};
    struct ledger_grants all;
    struct account_view v;

    if (!grant_finds(f, at->a.budget, &v, ret)) {
        return 0;
    }
    g.until_ms = c->adjust.until_ms > 0 ? c->adjust.until_ms : budget_step_end_ms(&v, f->s.now_ms);
    g.until_ms = g.until_ms < FSM_TIME_MS_MAX ? g.until_ms : FSM_TIME_MS_MAX;
    if (grant_admit(f, &v, &g, &all, ret) &&
        (!is_transfer || !g.is_cut || grant_check_transfer(f, at, &v, &g, ret))) {
        ledger_plan_save(f, &at->a, &at->w, &all);
    }
    return g.until_ms;
}

void ledger_grant_clear(struct fsm *f, struct ledger_at *at)
{
    struct ledger_grants all;

    ledger_grants_load(f, &at->a, &all);
    for (size_t i = 0; i < all.n; i++) {
        all.of[i].is_revoked |= all.of[i].source == GRANT_OPERATOR;
    }
    ledger_plan_save(f, &at->a, &at->w, &all);
}

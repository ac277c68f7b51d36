/* Who may borrow from which pool, and how much. The ledger keeps that apart from the specs, because
 * it reads it with every report. */
#include "raft/state/pool/pool_i.h"

static struct slice pool_parent(struct slice budget)
{
    return slice_of(budget.p, slice_find(budget, '/'));
}

struct pool_terms ledger_pool_terms(const struct fsm *f, struct slice budget)
{
    struct pool_terms t = {.from = SLICE("")};

    if (f->tables[FSM_T_LOAN].n > 0 && !pool_terms_get(f, budget, &t) && spec_is_child(budget)) {
        (void)pool_terms_get(f, pool_parent(budget), &t);
    }
    return t;
}

void ledger_pool_set_terms(struct fsm *f, struct slice name, const struct spec_budget *b)
{
    struct pool_terms own = {.from = SLICE("")}, usual = own;

    if (b != NULL) {
        own = (struct pool_terms){b->is_pool, b->borrow.from,
                                  i128_min(b->borrow.max, LEDGER_AMOUNT_MAX)};
    }
    if (b != NULL && spec_is_child(name)) {
        (void)pool_terms_get(f, pool_parent(name), &usual);
    }
    if (own.is_pool || own.max != usual.max || (own.max > 0 && !slice_eq(own.from, usual.from))) {
        pool_terms_put(f, name, &own);
    } else if (f->tables[FSM_T_LOAN].n > 0) {
        pool_terms_put(f, name, NULL);
    }
}

static void pool_check_member(struct fsm *f, struct slice name, const struct spec_budget *b,
                              struct fsm_result *ret)
{
    struct spec pool;

    if (!fsm_spec_of(f, KIND_BUDGET, b->borrow.from, &pool) || !pool.budget.is_pool) {
        fsm_result_fail(ret, Q_EINVAL,
                        "budget %.*s borrows from %.*s, which must exist and have pool: true",
                        SLICE_FMT(name), SLICE_FMT(b->borrow.from));
    } else if (budget_counted(&pool.budget) != budget_counted(b)) {
        fsm_result_fail(ret, Q_EINVAL,
                        "budget %.*s borrows from %.*s, so both need the same unit and counts",
                        SLICE_FMT(name), SLICE_FMT(b->borrow.from));
    }
}

void ledger_pool_check_change(struct fsm *f, const struct cmd_resource_op *op, const struct spec *s,
                              struct fsm_result *ret)
{
    struct slice by = SLICE("");
    struct pool_terms was;
    struct spec member;

    if (ret->status != 0 || f->s.level < LEVEL_POOLS || op->kind != KIND_BUDGET ||
        spec_is_child(op->name)) {
        return;
    }
    if (!op->is_delete && s->budget.borrow.max > 0) {
        pool_check_member(f, op->name, &s->budget, ret);
    }
    (void)pool_terms_get(f, op->name, &was);
    while (was.is_pool && ret->status == 0 && pool_member_next(f, op->name, &by)) {
        if (!spec_is_child(by) && fsm_spec_of(f, KIND_BUDGET, by, &member) &&
            member.budget.borrow.max > 0) {
            pool_check_member(f, by, &member.budget, ret);
        }
    }
}

#include "raft/state/ledger_refusal.h"

#include "raft/state/ledger.h"

#define REFUSAL_HOLDS_MS      300000
#define REFUSAL_RENEW_MS      60000
#define REFUSAL_REPORT_MS     10000 /* Spending that arrives this soon may precede the refusal. */
#define REFUSAL_WAIT_HOLDS_MS 15000
#define REFUSAL_WAIT_RENEW_MS 5000

static i128 refusal_left(const struct account_view *v)
{
    return i128_max(0, account_left(v));
}

/* A raise may have overtaken the refusal, which then does not count because the request fits. */
static i128 refusal_left_max(const struct account_view *v, i128 need)
{
    return i128_min(refusal_left(v), need - 1);
}

bool ledger_refusal_is_news(const struct fsm *f, struct slice budget, i128 need)
{
    struct ledger_account a;
    struct account_view v;

    if (fsm_level(f) < BUDGET_LEVEL_SHORT || need <= 0 ||
        fsm_account_by_budget(f, budget, &v) != 0 || !v.live || v.mode != SPEC_MODE_HARD ||
        refusal_left(&v) == 0 || !ledger_account(f, v.acct, &a)) {
        return false;
    }
    return a.cur.wid != v.wid || a.cur.refused_ms == 0 ||
           f->s.now_ms - a.cur.refused_ms >= REFUSAL_RENEW_MS ||
           refusal_left_max(&v, need) > a.cur.refused_left;
}

void ledger_refusal_apply(struct fsm *f, struct slice budget, i128 need)
{
    struct account_view v;
    struct ledger_at at;

    if (ledger_refusal_is_news(f, budget, need) && fsm_account_by_budget(f, budget, &v) == 0 &&
        ledger_open(f, v.acct, v.wid, &at) && at.is_cur) {
        at.a.cur.refused_ms = f->s.now_ms;
        at.a.cur.refused_left = refusal_left_max(&v, need);
        ledger_account_put(f, &at.a);
    }
}

bool ledger_refusal_holds(const struct fsm *f, const struct account_view *v)
{
    struct ledger_account a;

    return ledger_account(f, v->acct, &a) && a.cur.wid == v->wid && a.cur.refused_ms > 0 &&
           refusal_left(v) <= a.cur.refused_left &&
           (f->s.now_ms - a.cur.refused_ms < REFUSAL_HOLDS_MS ||
            a.burn_ms - a.cur.refused_ms < REFUSAL_REPORT_MS);
}

/* --- waits --- */

static bool refusal_waited_within(const struct fsm *f, const struct ledger_account *a, int64_t ms)
{
    return a->waited_ms > 0 && a->waited_ms <= f->s.now_ms && f->s.now_ms - a->waited_ms < ms;
}

static bool refusal_find_unwaited(const struct fsm *f, struct slice budget,
                                  struct ledger_account *ret)
{
    return fsm_level(f) >= LEVEL_LOST_CALLS &&
           ledger_account(f, ledger_budget_account(f, budget), ret) && ret->live &&
           ret->mode == SPEC_MODE_HARD && !refusal_waited_within(f, ret, REFUSAL_WAIT_RENEW_MS);
}

bool ledger_wait_is_news(const struct fsm *f, struct slice budget)
{
    struct ledger_account a;

    return refusal_find_unwaited(f, budget, &a);
}

void ledger_wait_apply(struct fsm *f, struct slice budget)
{
    struct ledger_account a;

    if (refusal_find_unwaited(f, budget, &a)) {
        a.waited_ms = f->s.now_ms;
        ledger_account_put(f, &a);
    }
}

bool ledger_wait_holds(const struct fsm *f, const struct account_view *v)
{
    struct ledger_account a;

    return ledger_account(f, v->acct, &a) && refusal_waited_within(f, &a, REFUSAL_WAIT_HOLDS_MS);
}

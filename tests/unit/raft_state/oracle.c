#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "tests/unit/raft_state/world_i.h"

size_t truth_of(struct world *w, uint64_t acct, uint32_t wid)
{
    for (size_t i = 0; i < w->n_truth; i++) {
        if (w->truth[i].acct == acct && w->truth[i].wid == wid) {
            return i;
        }
    }
    assert_true(w->n_truth < 4096);
    w->truth[w->n_truth].acct = acct;
    w->truth[w->n_truth].wid = wid;
    w->truth[w->n_truth].billed = w->truth[w->n_truth].limit_max = 0;
    w->truth[w->n_truth].rolling_ms = 0;
    return w->n_truth++;
}

void oracle_bill(struct world *w, const struct slot *s, int64_t t_ms, i128 cost)
{
    size_t t = truth_of(w, s->acct, s->wid);

    if (w->has_plans) {
        plans_billed(w, s, cost);
    }
    w->truth[t].billed += cost;
    if (w->truth[t].rolling_ms > 0) {
        assert_true(w->n_bills < sizeof w->bills / sizeof w->bills[0]);
        w->bills[w->n_bills++] = (struct bill){t, t_ms, cost};
    }
}

/* What requests admitted in (@from_ms, @to_ms] have cost. */
static i128 billed_within(const struct world *w, size_t t, int64_t from_ms, int64_t to_ms)
{
    i128 sum = 0;

    for (size_t i = 0; i < w->n_bills; i++) {
        const struct bill *b = &w->bills[i];
        sum += b->truth == t && b->t_ms > from_ms && b->t_ms <= to_ms ? b->cost : 0;
    }
    return sum;
}

/* A rolling window: no interval of its length has cost more than the limit. */
static void check_rolling(struct world *w, size_t t)
{
    struct account_view v;
    int64_t now = fsm_now_ms(w->k.f);
    i128 sum, billed = billed_within(w, t, now - w->truth[t].rolling_ms, now);

    assert_int_equal(fsm_account_by_id(w->k.f, w->truth[t].acct, &v), 0);
    if (v.wid != w->truth[t].wid) {
        return; /* Another rule holds by now. */
    }
    sum = v.posted + v.held + v.presumed;
    if (billed > sum) {
        w->broken = "billed within the window > posted + held + presumed";
    } else if (sum > w->truth[t].limit_max) {
        w->broken = "rolling: posted + held + presumed > limit";
    }
}

void oracle_check_intervals(struct world *w)
{
    for (size_t i = 0; i < w->n_bills; i++) {
        size_t t = w->bills[i].truth;
        if (billed_within(w, t, w->bills[i].t_ms - w->truth[t].rolling_ms, w->bills[i].t_ms) >
            w->truth[t].limit_max) {
            w->broken = "an interval of a rolling window's length has cost more than the limit";
        }
    }
}

static bool window_of(struct world *w, uint64_t acct, uint32_t wid, struct ledger_window *ret)
{
    struct ledger_account a;
    const struct ledger_window *old = ledger_old_next(w->k.f, acct, wid, true);
    char key[12];

    for (size_t i = 0; i < sizeof key; i++) {
        key[i] = (char)(i < 8 ? acct >> (56 - 8 * i) : (uint64_t)wid >> (24 - 8 * (i - 8)));
    }
    if (ledger_account(w->k.f, acct, &a) && a.cur.wid == wid) {
        *ret = a.cur;
        return true;
    }
    if (old != NULL && old->wid == wid) {
        *ret = *old;
        return true;
    }
    old = table_head(table_get(&w->k.f->tables[FSM_T_HISTORY], slice_of(key, sizeof key)));
    if (old != NULL) {
        *ret = *old;
    }
    return old != NULL;
}

void oracle_check(struct world *w)
{
    struct ledger_window win;

    for (uint64_t acct = 1; acct <= ACCTS; acct++) {
        struct ledger_account a;
        size_t t;
        assert_true(ledger_account(w->k.f, acct, &a));
        t = truth_of(w, acct, a.cur.wid);
        w->truth[t].limit_max = i128_max(w->truth[t].limit_max, a.cur.limit);
        w->truth[t].rolling_ms = a.rolling_ms;
    }
    for (size_t i = 0; i < w->n_truth; i++) {
        i128 sum;
        if (w->truth[i].rolling_ms > 0) {
            check_rolling(w, i);
            continue;
        }
        if (!window_of(w, w->truth[i].acct, w->truth[i].wid, &win)) {
            continue; /* Long gone. */
        }
        sum = win.posted + win.held + win.presumed;
        if (w->truth[i].billed > sum) {
            w->broken = "billed > posted + held + presumed";
        } else if (sum > w->truth[i].limit_max) {
            w->broken = "posted + held + presumed > limit";
        } else if (w->truth[i].billed > w->truth[i].limit_max) {
            w->broken = "billed > limit";
        }
    }
}

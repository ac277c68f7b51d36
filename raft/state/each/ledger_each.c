/* The accounts of the values of a budget with `each`: when one rests, gets a new number, or ends.
 * fsm_each.c has the budgets. */
#include <string.h>

#include "raft/state/child/child.h"
#include "raft/state/credit/credit_i.h"

#define EACH_LEASES_MS (3600ll * 1000) /* So long after the last use nobody speaks of them. */

/* The values of a budget with `each` have accounts, also those that are idle. */
int ledger_each_check(const struct fsm *f, struct slice name, const struct spec_budget *b,
                      struct errmsg *err)
{
    char bytes[NAME_BYTES_MAX + 1];
    struct slice first = slice_of(bytes, name.n + 1);
    const struct table_rec *rec;
    struct ledger_account a;

    memcpy(bytes, name.p, name.n);
    bytes[name.n] = '/';
    rec = table_next(&f->tables[FSM_X_BUDGET], first, false);
    if (rec != NULL && slice_starts(table_key(rec), first) &&
        ledger_account(f, ledger_budget_account(f, table_key(rec)), &a) && a.unit != b->unit) {
        errmsg_set(err,
                   "budget %.*s: spec.unit: what its values have spent is counted in %s; "
                   "choose another name",
                   SLICE_FMT(name), unit_name(a.unit));
        return Q_EINVAL;
    }
    return 0;
}

/* An overrun is reported again by the REGISTER that closes its incarnation: unless the account has
 * gone (@all) its lease must be there to show that it is posted. */
static void each_drop_leases(struct fsm *f, const struct ledger_account *a, bool all)
{
    uint32_t wid = a->cur.wid;

    for (const struct ledger_window *w = ledger_old_next(f, a->id, 0, true);;
         w = ledger_old_next(f, a->id, wid, false)) {
        wid = w != NULL ? w->wid : a->cur.wid;
        for (struct ledger_lease l = {0}; ledger_lease_next(f, a->id, wid, &l);) {
            if (all && a->prepaid && l.revoked > 0) {
                credit_claim_keep(f, a, &l);
            }
            if (all || (l.O == 0 && l.revoked == 0)) {
                ledger_lease_remove(f, &l);
            }
        }
        if (w == NULL) {
            return;
        }
    }
}

/* Records whose keys begin with the number of an account. */
static void each_move(struct fsm *f, enum fsm_table t, uint64_t from, uint64_t to)
{
    const struct table_rec *rec;
    struct buf old;

    buf_init(&old, TABLE_KEY_MAX);
    for (;;) {
        buf_clear(&old);
        record_key_u64(&old, from);
        rec = table_next(&f->tables[t], buf_slice(&old), true);
        if (rec == NULL || !slice_starts(table_key(rec), buf_slice(&old))) {
            break;
        }
        record_key_u64(fsm_key(f), to);
        buf_add(&f->key, table_key(rec).p + old.n, table_key(rec).n - old.n);
        buf_add_slice(fsm_value(f), table_value(rec));
        buf_clear(&old);
        buf_add_slice(&old, table_key(rec));
        (void)table_remove(&f->tables[t], buf_slice(&old));
        fsm_put(f, t);
    }
    buf_deinit(&old);
}

/* Only a prepaid account can rest with presumed leases. They follow it to its new number. */
static void each_move_presumed(struct fsm *f, const struct ledger_account *a, uint64_t to)
{
    for (struct ledger_lease l = {0}; ledger_lease_next(f, a->id, a->cur.wid, &l);) {
        struct ledger_lease moved = l;
        moved.acct = to;
        if (ledger_out(&l) > 0) {
            ledger_lease_put(f, &moved);
        }
    }
}

/* Once true it stays so: nothing is granted of a frozen account. */
static bool each_rests(const struct fsm *f, const struct ledger_account *a)
{
    bool ret = (spec_is_child(a->budget) || child_is_account(a->budget)) && !a->live &&
               a->cur.held == 0 &&
               (a->cur.presumed == 0 || (a->prepaid && credit_presumed_is_final(f, a)));
    const struct ledger_window *w = ledger_old_next(f, a->id, 0, true);

    for (; ret && w != NULL; w = ledger_old_next(f, a->id, w->wid, false)) {
        ret = w->held == 0 && w->presumed == 0;
    }
    return ret;
}

bool fsm_account_rests(const struct fsm *f, uint64_t acct)
{
    struct ledger_account a;

    return !ledger_account(f, acct, &a) || each_rests(f, &a);
}

uint64_t ledger_child_renew(struct fsm *f, struct slice name)
{
    uint64_t was = ledger_budget_account(f, name);
    struct ledger_account a;

    if (!ledger_account(f, was, &a) || !each_rests(f, &a)) {
        return was;
    }
    each_move_presumed(f, &a, f->s.acct_next + 1);
    each_drop_leases(f, &a, true);
    a.id = ++f->s.acct_next;
    a.budget = name;
    if (f->s.level >= FORECAST_LEVEL) {
        ledger_burn_add(f, &a, 0); /* The idle time counts in its averages. */
    }
    a.burn_ms = f->s.now_ms;
    each_move(f, FSM_T_HISTORY, was, a.id);
    each_move(f, FSM_T_BUCKET, was, a.id);
    each_move(f, FSM_T_WINDOW, was, a.id);
    each_move(f, FSM_T_LOAN, was, a.id);
    each_move(f, FSM_T_GRANT, was, a.id);
    record_key_u64(fsm_key(f), was);
    (void)table_remove(&f->tables[FSM_T_ACCOUNT], buf_slice(&f->key));
    ledger_account_put(f, &a);
    if (f->s.level >= EACH_LEVEL_OPEN) { /* It goes on counting toward its team's quota. */
        buf_add_slice(fsm_key(f), name);
        record_add_var(fsm_value(f), a.id);
        fsm_put(f, FSM_X_BUDGET);
    } else {
        fsm_each_count(f, name, false);
        ledger_name(f, name, a.id);
    }
    return a.id;
}

/* Of a value that is idle, and whose window has no end: its sum is kept while it counts. After the
 * end of the budget that had `each` it is there for a while, as others are until their windows end:
 * it may be made again. */
bool ledger_child_ends(struct fsm *f, const struct ledger_account *a)
{
    struct ledger_account ends = *a;

    if (spec_is_child(a->budget) && f->s.now_ms - a->burn_ms > EACH_LEASES_MS) {
        each_drop_leases(f, a, false);
    }
    if (a->every != WINDOW_ONCE || !spec_is_child(a->budget) || a->has_entries) {
        return false;
    }
    switch (a->cur.posted == 0 && a->n_refunds == 0 ? EACH_CHANGED : fsm_each_keeps(f, a->budget)) {
    case EACH_KEPT:
        return false;
    case EACH_CHANGED:
        return true;
    case EACH_ORPHAN:
        break;
    }
    if (a->cur.end_ms == INT64_MAX) {
        ends.cur.end_ms = f->s.now_ms + LEDGER_CLOSE_MS;
        ledger_account_put(f, &ends);
    }
    return false;
}

/* What the ledger does in addition for a prepaid account. */
#include "base/check.h"
#include "base/jsonw.h"
#include "raft/state/credit/credit_i.h"
#include "raft/state/months/month_account.h"

struct slice credit_budget_of(struct slice account)
{
    return slice_of(account.p, slice_find(account, '/'));
}

int credit_budget_check(const struct fsm *f, struct slice name, const struct spec_budget *b,
                        struct errmsg *err)
{
    struct credit_budget was;

    if (!credit_budget_find(f, name, &was)) {
        return 0;
    }
    if (!b->prepaid) {
        errmsg_set(err,
                   "budget %.*s: spec.prepaid: this name has prepaid credit, which is kept for "
                   "good; set prepaid: true, or choose another name",
                   SLICE_FMT(name));
        return Q_EINVAL;
    }
    if (b->each.n != was.each.n || (b->each.n > 0 && !slice_eq(b->each, was.each))) {
        errmsg_set(err,
                   "budget %.*s: spec.each: its prepaid credit was added %s%.*s; keep that, or "
                   "choose another name",
                   SLICE_FMT(name), was.each.n > 0 ? "with each: " : "without each",
                   SLICE_FMT(was.each));
        return Q_EINVAL;
    }
    return 0;
}

static void credit_tell_low(struct fsm *f, const struct ledger_account *a, i128 balance,
                            bool is_refused)
{
    char text[AMOUNT_TEXT_BYTES];
    struct credit_account found;
    struct buf details;
    struct jsonw w;

    if (!credit_account_find(f, a->budget, &found)) {
        return;
    }
    buf_init(&details, CMD_CONDITION_DETAILS_BYTES_MAX);
    jsonw_init_obj(&w, &details);
    if (found.customer.n > 0) {
        jsonw_kslice(&w, "customer", found.customer);
    }
    jsonw_kstr(&w, "balance", amount_text(balance, 12, text));
    jsonw_kstr(&w, "low_balance", amount_text(a->low_balance, 12, text));
    if (is_refused) {
        jsonw_kbool(&w, "refused", true);
    }
    jsonw_obj_end(&w);
    ledger_event_condition(f, EVENT_CREDIT_LOW, found.budget, buf_slice(&details));
    buf_deinit(&details);
}

/* A crash must not trigger an automatic top-up, so presumed credit explains a refusal. */
bool credit_refusal_is_news(const struct fsm *f, struct slice name, uint64_t *ret_entry_no)
{
    struct credit_entry last = {.no = 0};
    struct ledger_account a;

    if (f->s.level < CREDIT_LEVEL_SHOP || !ledger_account(f, ledger_budget_account(f, name), &a) ||
        a.low_told || (a.cur.presumed > 0 && a.cur.limit > a.cur.posted) ||
        !credit_entry_next(f, name, &last)) {
        return false;
    }
    *ret_entry_no = last.no;
    return true;
}

void credit_refused(struct fsm *f, const struct credit_cmd *c)
{
    struct ledger_account a;
    struct ledger_at at;
    uint64_t entry_no;

    if (credit_refusal_is_news(f, c->budget, &entry_no) && entry_no == c->entry_no &&
        ledger_account(f, ledger_budget_account(f, c->budget), &a) &&
        ledger_open(f, a.id, a.cur.wid, &at)) {
        at.a.low_told = true;
        credit_tell_low(f, &at.a, at.w.limit - at.w.posted - at.w.presumed, true);
        ledger_save(f, &at);
    }
}

/* Only a charge counts here. What is presumed is left out of the comparison, because a crash
 * must not trigger a customer's automatic top-up. */
void credit_follow(struct fsm *f, struct ledger_at *at)
{
    const struct ledger_window *was = &at->a.cur, *is = &at->w;
    const struct credit_budget more = {.name = credit_budget_of(at->a.budget),
                                       .each = SLICE(""),
                                       .credit = is->limit - was->limit,
                                       .charges = is->posted - was->posted,
                                       .presumed = is->presumed - was->presumed};

    if (!at->a.has_entries || (more.credit == 0 && more.charges == 0 && more.presumed == 0)) {
        return;
    }
    credit_budget_add(f, &more);
    if (more.charges != 0) {
        credit_pending_add(f, at->a.budget, more.charges);
    }
    if (more.charges > 0 && !at->a.low_told && is->limit - is->posted < at->a.low_balance) {
        at->a.low_told = true;
        credit_tell_low(f, &at->a, is->limit - is->posted - is->presumed, false);
    }
}

/* credit_follow() will count the change as a charge for requests, so it is taken off those. */
void credit_correct(struct fsm *f, const struct ledger_at *at, struct credit_entry *e)
{
    const i128 more = at->w.posted - at->a.cur.posted;

    if (more != 0 && at->a.has_entries) {
        e->kind = more > 0 ? CREDIT_CHARGE : CREDIT_REVERSAL;
        e->amount = more > 0 ? more : -more;
        credit_entry_add(f, at->a.budget, e);
        credit_month_add(f, at->a.budget, &(struct credit_month){.adjustments = more});
        credit_pending_add(f, at->a.budget, -more);
    }
}

bool credit_presumed_is_final(const struct fsm *f, const struct ledger_account *a)
{
    for (struct ledger_lease l = {0}; ledger_lease_next(f, a->id, a->cur.wid, &l);) {
        const struct fsm_member *m = fsm_member_by_node(f, l.node);
        if (l.presumed && ledger_out(&l) > 0 && !l.in_doubt && m != NULL && m->pub.inc == l.inc) {
            return false;
        }
    }
    return true;
}

/* --- the auditor --- */

static bool credit_account_adds_up(const struct fsm *f, const struct credit_account *a)
{
    i128 entries[CREDIT_KIND_N_] = {0};
    struct credit_month sum = {.month = 0};

    for (struct credit_entry e = {0}; credit_entry_next(f, a->name, &e);) {
        entries[e.kind] += e.amount;
    }
    for (struct credit_month m = {0}; credit_month_next(f, a->name, &m);) {
        if (credit_month_is_itemized(f, m.month) &&
            m.charges != month_account_charged(f, m.month, a->name)) {
            return false;
        }
        sum.added += m.added;
        sum.refunded += m.refunded;
        sum.charges += m.charges;
        sum.adjustments += m.adjustments;
    }
    return sum.added == entries[CREDIT_TOP_UP] &&
           sum.refunded == entries[CREDIT_REFUND] + entries[CREDIT_CHARGEBACK] &&
           sum.adjustments == entries[CREDIT_CHARGE] - entries[CREDIT_REVERSAL] &&
           a->credit == sum.added - sum.refunded &&
           a->charges == sum.charges + sum.adjustments + credit_pending_of(f, a->name).pusd;
}

int credit_check(const struct fsm *f, struct errmsg *err)
{
    for (struct credit_budget b = {0}; credit_budget_next(f, &b);) {
        struct credit_budget sum = {.accounts = 0};
        for (struct credit_account a = {0}; credit_account_next(f, b.name, &a);) {
            if (!credit_account_adds_up(f, &a)) {
                errmsg_set(err, "account %.*s: its entries and months do not add up",
                           SLICE_FMT(a.name));
                return Q_ECORRUPT;
            }
            sum.accounts++;
            sum.credit += a.credit;
            sum.charges += a.charges;
            sum.presumed += a.presumed;
            sum.released += a.released;
            sum.loss += a.loss;
        }
        if (sum.accounts != b.accounts || sum.credit != b.credit || sum.charges != b.charges ||
            sum.presumed != b.presumed || sum.released != b.released || sum.loss != b.loss) {
            errmsg_set(err, "budget %.*s: its accounts do not add up", SLICE_FMT(b.name));
            return Q_ECORRUPT;
        }
    }
    return 0;
}

/* Loans. One grows only when its window promises more, so lowering a limit charges no pool. Once it
 * does grow, it covers all that is beyond the limit. */
#include "base/check.h"
#include "base/plant.h"
#include "raft/state/changes/ledger_window_rule.h"
#include "raft/state/each/ledger_merge.h"
#include "raft/state/each/ledger_raise.h"
#include "raft/state/pool/pool_i.h"
#include "raft/state/sums.h"

static bool pool_is_unused(const struct fsm *f)
{
    return f->tables[FSM_T_LOAN].n == 0;
}

static i128 pool_promised(const struct ledger_window *w)
{
    return w->posted + w->held + w->presumed;
}

static i128 pool_linked(const struct fsm *f, const struct ledger_account *a)
{
    struct account_view v = {.budget = a->budget, .live = a->live};

    ledger_merge_add_linked(f, &v);
    return v.posted + v.held + v.presumed;
}

/* What a rolling or shortened window no longer counts was spent all the same, and repays nothing.
 * Only that makes its sum fall to @promised between two saves. */
static struct pool_loan pool_loan_aged(struct pool_loan l, i128 promised)
{
    l.posted -= i128_min(l.posted, i128_max(0, l.promised - promised));
    l.repayable = i128_min(l.repayable, l.posted);
    return l;
}

/* Reads the pool from which the member @v may borrow more, and returns its cap, or 0. */
static i128 pool_find(const struct fsm *f, const struct account_view *v, const struct pool_loan *l,
                      struct account_view *ret)
{
    const struct pool_terms t = ledger_pool_terms(f, v->budget);

    if (t.max == 0 || v->stated == 0 || v->mode != SPEC_MODE_HARD || v->prepaid ||
        fsm_account_by_budget(f, t.from, ret) != 0 || !ret->is_pool || ret->pending ||
        ret->unit != v->unit) {
        return 0;
    }
    /* A loan has one pool, so the leases of a former one have to come back first. */
    return l->pool == ret->acct || l->out.held + l->out.presumed == 0 ? t.max : 0;
}

/* Returns how far the loan @l can go, whose window is @excess beyond its own amount. */
static struct account_loan pool_offer(const struct fsm *f, const struct account_view *v,
                                      const struct pool_loan *l, i128 excess)
{
    const i128 total = i128_min(pool_loan_total(l), i128_max(0, excess));
    const i128 firm = total - i128_min(total, l->out.held);
    struct account_loan ret = {.borrowed = i128_max(0, firm - l->out.presumed)};
    struct account_view pool;
    const i128 max = pool_find(f, v, l, &pool);

    ret.reach = ret.reach_now = firm;
    if (max > 0) {
        const i128 left = pool.limit - pool.posted - pool.presumed;
        const i128 others = PLANTED(plan_lent_twice) ? 0 : pool.held - (total - firm);

        ret.pool = pool.acct;
        ret.reach = i128_max(firm, i128_min(max, firm + left));
        ret.reach_now = i128_max(firm, i128_min(max, firm + left - others));
    }
    return ret;
}

void ledger_pool_describe(const struct fsm *f, struct account_view *v)
{
    const i128 promised = v->posted + v->held + v->presumed;
    struct pool_loan l;
    struct pool_out lent;

    if (pool_is_unused(f)) {
        return;
    }
    lent = pool_lent(f, v->acct);
    v->held += lent.held;
    v->presumed += lent.presumed;
    v->is_pool = v->live && ledger_pool_terms(f, v->budget).is_pool;
    if (!v->is_pool) {
        l = pool_loan_get(f, v->acct, v->wid);
        v->loan = pool_offer(f, v, &l, promised - v->limit);
    }
}

i128 ledger_pool_borrowed(const struct fsm *f, uint64_t acct, uint32_t wid)
{
    return pool_loan_get(f, acct, wid).posted;
}

i128 ledger_pool_lent(const struct fsm *f, uint64_t acct)
{
    const struct pool_out lent = pool_is_unused(f) ? (struct pool_out){0, 0} : pool_lent(f, acct);

    return lent.held + lent.presumed;
}

bool ledger_pool_awaits(const struct fsm *f, uint64_t acct, uint32_t wid)
{
    struct pool_holder h = {.pool_wid = wid};

    return !pool_is_unused(f) && ledger_pool_holder_next(f, acct, &h) && h.pool_wid == wid;
}

/* --- borrowing --- */

/* @own is the present window's limit, less what linked accounts use. */
static struct account_loan pool_offer_at(const struct fsm *f, const struct ledger_at *at,
                                         const struct pool_loan *l, i128 own)
{
    const struct account_view v = {.budget = at->a.budget,
                                   .unit = at->a.unit,
                                   .mode = at->a.mode,
                                   .stated = ledger_raise_limit(f, &at->a).limit};

    return pool_offer(f, &v, l, pool_promised(&at->a.cur) - own);
}

i128 ledger_pool_room(struct fsm *f, struct ledger_at *at)
{
    const i128 before = pool_promised(&at->a.cur), promised = pool_promised(&at->w);
    i128 room = ledger_room(f, &at->a, &at->w), own;
    struct pool_terms t;
    struct pool_loan l;

    if (pool_is_unused(f) || !at->is_cur || at->a.prepaid) {
        return room;
    }
    t = ledger_pool_terms(f, at->a.budget);
    if (t.max == 0) {
        return room;
    }
    own = at->w.limit - pool_linked(f, &at->a);
    l = pool_loan_aged(pool_loan_get(f, at->a.id, at->w.wid), before);
    /* After a lowered limit, a grant in place of returned credit would not make the loan grow. */
    if (promised >= before || before <= own + pool_loan_total(&l)) {
        room = i128_max(room, own + pool_offer_at(f, at, &l, own).reach_now - promised);
        sums_borrow(&at->w, room);
    }
    return room;
}

/* Whether what @l has charged still counts in the pool's present window. */
static bool pool_still_counts(const struct fsm *f, const struct pool_loan *l)
{
    struct ledger_account pool;

    return ledger_account(f, l->pool, &pool) &&
           l->since_ms >= ledger_window_rule_start_ms(f, &pool);
}

/* A window that goes on uses the pool's present one. An ended window stays with the one it had. */
static void pool_loan_place(const struct fsm *f, struct pool_loan *l, uint64_t pool)
{
    struct account_view v;

    if (fsm_account_alone(f, pool, &v) == 0 &&
        (l->pool != pool || l->pool_wid != v.wid || !pool_still_counts(f, l))) {
        l->pool = pool;
        l->pool_wid = v.wid;
        l->repayable = 0;
    }
}

/* Stores @is, the loan of @w, at @total. Leases come last in a window, so they are lent first. */
static struct pool_payment pool_loan_set(struct fsm *f, const struct pool_loan *was,
                                         struct pool_loan is, const struct ledger_window *w,
                                         i128 total)
{
    const i128 posted = is.posted;
    struct pool_payment p = {.pool = is.pool, .wid = is.pool_wid};

    is.out.held = i128_min(total, w->held);
    is.out.presumed = i128_min(total - is.out.held, w->presumed);
    is.posted = total - is.out.held - is.out.presumed;
    is.promised = pool_promised(w);
    p.amount = i128_max(is.posted - posted, -is.repayable);
    p.since_ms = is.since_ms = is.repayable > 0 ? is.since_ms : f->s.now_ms;
    is.repayable += p.amount;
    ASSERT(total >= 0 && is.posted <= w->posted && is.repayable <= is.posted);
    pool_loan_put(f, was, &is);
    return p;
}

/* Returns what remains of @l if the sum of @w was @before, and nothing is borrowed. */
static i128 pool_loan_rest(const struct pool_loan *l, const struct ledger_window *w, i128 before)
{
    const i128 promised = pool_promised(w), own = i128_max(0, w->limit - l->linked);

    return i128_max(0,
                    i128_min(promised - own, pool_loan_total(l) - i128_max(0, before - promised)));
}

struct pool_payment ledger_pool_follow(struct fsm *f, const struct ledger_at *at)
{
    const struct ledger_window *w = &at->w, *stored;
    const struct pool_payment none = {.amount = 0};
    struct pool_loan was, is;
    i128 before, total;
    uint64_t pool;
    bool grows;

    if (pool_is_unused(f) || at->a.prepaid) {
        return none;
    }
    stored = at->is_cur ? &at->a.cur : ledger_old_next(f, at->a.id, w->wid, true);
    before = pool_promised(stored != NULL && stored->wid == w->wid ? stored : w);
    grows = at->is_cur && pool_promised(w) > before && ledger_pool_terms(f, at->a.budget).max > 0;
    was = pool_loan_get(f, at->a.id, w->wid);
    if (was.pool == 0 && !grows) {
        return none;
    }
    is = pool_loan_aged(was, before);
    is.linked = at->is_cur ? pool_linked(f, &at->a) : is.linked;
    total = pool_loan_rest(&is, w, before);
    pool = was.pool;
    if (grows) {
        const i128 own = i128_max(0, w->limit - is.linked);
        const struct account_loan offer = pool_offer_at(f, at, &is, own);
        const i128 grown = i128_min(pool_promised(w) - own, offer.reach_now);

        if (offer.pool != 0 && grown > total) {
            total = grown;
            pool = offer.pool;
        }
    }
    if (pool == 0) {
        return none;
    }
    if (at->is_cur) {
        pool_loan_place(f, &is, pool);
    }
    return pool_loan_set(f, &was, is, w, total);
}

/* --- paying --- */

void ledger_pool_pay(struct fsm *f, struct pool_payment p)
{
    struct ledger_at at;

    if (p.pool == 0 || !ledger_account(f, p.pool, &at.a) || at.a.prepaid) {
        return;
    }
    if (p.amount == 0) {
        if (at.a.cur.wid < p.wid) { /* A window that was never begun could not pay later. */
            ledger_open_present(f, p.pool, &at);
        }
        return;
    }
    if (!ledger_open(f, p.pool, p.wid, &at)) {
        if (p.amount < 0) { /* That only corrects the closed window's record. */
            ledger_correct(f, p.pool, p.wid, p.amount, p.since_ms);
            return;
        }
        ledger_open_present(f, p.pool, &at);
    }
    if (p.amount > 0) {
        sums_borrow(&at.w, p.amount); /* It was promised, even if the limit has fallen since. */
        sums_charge(f, &at, p.amount, p.amount);
        ledger_burn_add(f, &at.a, p.amount);
        ledger_forecast_warn(f, &at);
    } else if (!at.is_cur || p.since_ms >= ledger_window_rule_start_ms(f, &at.a)) {
        sums_withdraw(f, &at, ledger_advance_claim(f, &at, -p.amount, p.since_ms, p.since_ms),
                      p.since_ms);
        buf_add(&f->refunded, &p.pool, sizeof p.pool);
    }
    ledger_save(f, &at);
}

void ledger_pool_catch_up(struct fsm *f, uint64_t acct, uint32_t wid)
{
    struct account_view v;
    struct ledger_at at;
    struct pool_loan l;

    if (!pool_is_unused(f) && pool_loan_from(f, acct, wid, &l) && l.wid == wid &&
        fsm_account_by_id(f, acct, &v) == 0 && v.wid == wid &&
        pool_loan_total(&l) > v.posted + v.held + v.presumed - v.limit) {
        ledger_open_present(f, acct, &at);
        ledger_save(f, &at);
    }
}

void ledger_pool_amend(struct fsm *f, uint64_t acct, const struct ledger_window *w)
{
    const struct pool_loan l = pool_loan_get(f, acct, w->wid);

    if (l.pool != 0) {
        ledger_pool_pay(f, pool_loan_set(f, &l, l, w, pool_loan_rest(&l, w, l.promised)));
    }
}

void ledger_pool_move(struct fsm *f, uint64_t from, const struct ledger_window *w, i128 moved,
                      const struct ledger_account *to, i128 amount)
{
    const i128 kept = pool_promised(w) - i128_min(moved, w->posted);
    const struct pool_loan was = pool_loan_get(f, from, w->wid);
    const struct pool_loan had = pool_loan_get(f, to->id, to->cur.wid);
    struct pool_loan is = pool_loan_aged(was, kept + amount);
    struct pool_loan has = pool_loan_aged(had, i128_max(0, pool_promised(&to->cur) - amount));
    const i128 part = i128_min(is.posted, amount), repayable = i128_min(is.repayable, part);

    if (was.pool == 0) {
        return;
    }
    is.posted -= part;
    is.repayable -= repayable;
    is.promised = kept;
    is.linked += amount - part; /* That much of its own amount is used all the same. */
    pool_loan_put(f, &was, &is);
    if (has.pool == 0) {
        has.pool = is.pool;
        has.pool_wid = is.pool_wid;
    }
    if (has.pool == is.pool && has.pool_wid == is.pool_wid && repayable > 0) {
        has.since_ms = has.repayable > 0 && has.since_ms < is.since_ms ? has.since_ms : is.since_ms;
        has.repayable += repayable;
    }
    has.posted += part;
    has.promised = pool_promised(&to->cur);
    pool_loan_put(f, &had, &has);
}

void ledger_pool_forget(struct fsm *f, uint64_t acct, uint32_t first, uint32_t last)
{
    struct pool_loan l;

    while (!pool_is_unused(f) && pool_loan_from(f, acct, first, &l) && l.wid <= last) {
        pool_loan_put(f, &l, &(struct pool_loan){.acct = acct});
        ledger_pool_pay(f,
                        (struct pool_payment){l.pool, l.pool_wid, l.out.held + l.out.presumed, 0});
    }
}

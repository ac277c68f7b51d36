/* Accounts and windows: opening, saving, rolling, limits, and what time closes. */
#include "raft/state/ledger.h"

#include "base/check.h"
#include "base/plant.h"
#include "raft/command/calendar.h"
#include "raft/state/changes/fsm_child_aside.h"
#include "raft/state/changes/ledger_window_rule.h"
#include "raft/state/child/child_tree.h"
#include "raft/state/credit/credit_i.h"
#include "raft/state/doubt/ledger_doubt.h"
#include "raft/state/each/ledger_merge.h"
#include "raft/state/each/ledger_raise.h"
#include "raft/state/ledger_import.h"
#include "raft/state/ledger_loss.h"
#include "raft/state/ledger_refusal.h"
#include "raft/state/plan/ledger_plan.h"
#include "raft/state/pool/ledger_pool.h"
#include "raft/state/sums.h"
#include "raft/state/time/fsm_time.h"

/* --- windows --- */

void ledger_history_drop_oldest(struct fsm *f, struct ledger_account *a)
{
    const struct table_rec *oldest;
    uint32_t wid;

    record_key_u64(fsm_key(f), a->id);
    oldest = table_next(&f->tables[FSM_T_HISTORY], buf_slice(&f->key), true);
    ASSERT(oldest != NULL);
    wid = ((const struct ledger_window *)table_head(oldest))->wid;
    buf_add_slice(fsm_key(f), table_key(oldest));
    (void)table_remove(&f->tables[FSM_T_HISTORY], buf_slice(&f->key));
    ledger_pool_forget(f, a->id, wid, wid);
    a->n_history--;
}

/* A window without held and presumed credit: remembered shortly, its settled leases dropped. */
static void ledger_close_window(struct fsm *f, struct ledger_account *a,
                                const struct ledger_window *w)
{
    ASSERT(w->held == 0 && w->presumed == 0);
    for (struct ledger_lease l = {0}; ledger_lease_next(f, a->id, w->wid, &l);) {
        ASSERT(ledger_out(&l) == 0);
        ledger_lease_remove(f, &l);
    }
    ledger_history_put(f, a->id, w);
    if (++a->n_history > LEDGER_HISTORY_MAX) {
        ledger_history_drop_oldest(f, a);
    }
}

i128 ledger_limit(const struct fsm *f, const struct ledger_account *a)
{
    return ledger_amount(ledger_raise_limit(f, a).limit, &a->cur.terms);
}

bool ledger_window_at(const struct fsm *f, const struct ledger_account *a, int64_t at_ms,
                      uint32_t *ret_wid, int64_t *ret_end_ms)
{
    int64_t start_ms;
    uint32_t no;

    if (a->cal == 0) {
        window_bounds(a->every, at_ms, &start_ms, ret_end_ms);
        *ret_wid = (uint32_t)(a->wid_base + window_id(a->every, at_ms));
        return true;
    }
    if (!ledger_calendar_find(ledger_calendar(f, a->cal), at_ms, &no, ret_end_ms)) {
        return false;
    }
    /* The first window of a calendar goes on with the number that waited for it. */
    *ret_wid = a->cur.end_ms == LEDGER_PENDING ? a->cur.wid : (uint32_t)(a->wid_base + no);
    return true;
}

bool ledger_window_now(const struct fsm *f, const struct ledger_account *a, uint32_t *ret_wid,
                       int64_t *ret_end_ms)
{
    return ledger_window_at(f, a, f->s.now_ms, ret_wid, ret_end_ms);
}

/* The window that begins now, above all numbers that were used; pending while nobody knows its end.
 */
static void ledger_first_window(const struct fsm *f, struct ledger_account *a, uint32_t wid,
                                i128 limit)
{
    uint32_t no = 1; /* Of the first window of a new calendar. */

    a->cur = sums_empty_window(wid, LEDGER_PENDING, limit);
    if (a->cal == 0) {
        no = window_id(a->every, f->s.now_ms);
        a->wid_base = wid == 0 ? 0 : (int64_t)wid - no;
        (void)ledger_window_now(f, a, &a->cur.wid, &a->cur.end_ms);
    } else if (ledger_calendar_find(ledger_calendar(f, a->cal), f->s.now_ms, &no, &a->cur.end_ms)) {
        a->wid_base = (int64_t)wid - no;
    }
    if (a->cal != 0 && wid == 0 && f->s.level >= EACH_LEVEL_BOOK && spec_is_child(a->budget)) {
        a->cur.wid = no; /* A node that is cut off may have spent in earlier windows. */
        a->wid_base = 0;
    }
}

/* Whether a node that is cut off may have spent of an ended window without holding any of it. */
static bool ledger_has_overdraft(struct fsm *f, const struct ledger_account *a)
{
    struct resource r;
    struct spec s;

    return f->s.level >= BUDGET_LEVEL_OFFLINE && !spec_is_child(a->budget) &&
           fsm_get(f, KIND_BUDGET, a->budget, &r) &&
           slice_search(r.spec, SLICE("overdraft_per_node")) < r.spec.n && /* Parsing is slow. */
           spec_parse(KIND_BUDGET, r.name, r.spec, &f->arena, &s, NULL) == 0 &&
           s.budget.overdraft > 0;
}

/* Whether an ended window of which nothing is held may have spending that is not reported yet. */
static bool ledger_hears_late(struct fsm *f, const struct ledger_account *a)
{
    return a->mode != SPEC_MODE_HARD || ledger_has_overdraft(f, a) ||
           ledger_pool_terms(f, a->budget).is_pool;
}

/* Puts the present window away: among the old ones, or into history. */
static void ledger_retire_window(struct fsm *f, struct ledger_account *a)
{
    bool empty = a->cur.held == 0 && a->cur.presumed == 0;

    a->n_refunds = 0;
    a->dates = (struct ledger_dates){.n = 0};
    a->doubts = (struct doubt_notes){.n_months = 0};
    if (empty && !ledger_hears_late(f, a)) {
        ledger_close_window(f, a, &a->cur);
    } else {
        ledger_window_put(f, a->id, &a->cur);
        a->n_old++;
    }
}

/* Lazily too: overrides, raises and grants begin and end. */
static bool ledger_follow_limit(struct fsm *f, struct ledger_account *a)
{
    const bool has_ended = a->ovr_until_ms != 0 && f->s.now_ms >= a->ovr_until_ms;

    if (has_ended) {
        a->ovr_limit = a->ovr_until_ms = 0;
    }
    if (a->plan.next_ms != 0 && f->s.now_ms >= a->plan.next_ms) {
        ledger_plan_review(f, a, 0);
    } else if (has_ended || (!a->prepaid && f->s.level >= EACH_LEVEL_RAISE &&
                             spec_is_child(a->budget) && a->cur.limit != ledger_limit(f, a))) {
        ledger_plan_limit(f, a, &a->cur);
    } else {
        return false;
    }
    return true;
}

static bool ledger_expire(struct fsm *f, struct ledger_account *a)
{
    const i128 posted = a->cur.posted;
    const bool any = sums_expire(f, a);

    if (a->plan.n_grants > 0 && a->cur.posted < posted) {
        ledger_plan_review(f, a, posted - a->cur.posted);
    }
    ledger_event_rearm(a, &a->cur);
    return any;
}

static void ledger_next_window(struct fsm *f, struct ledger_account *a, uint32_t wid,
                               int64_t end_ms)
{
    const i128 carry = ledger_plan_close(f, a, wid);

    ledger_retire_window(f, a);
    a->cur = sums_empty_window(wid, end_ms, 0);
    a->cur.terms.carry = carry;
    if (a->ovr_until_ms <= f->s.now_ms) {
        a->ovr_limit = a->ovr_until_ms = 0;
    }
    ledger_plan_review(f, a, 0);
}

/* Lazily, whenever an account is touched: no storm at midnight, idle spans cost nothing. A window
 * whose calendar has come to its end lasts on until the leader has made the list longer. */
static bool ledger_roll(struct fsm *f, struct ledger_account *a)
{
    bool changed = sums_repair(f, a), is_over;
    uint32_t wid = 0, no;
    int64_t end_ms = 0;

    changed = ledger_window_rule_follow(f, a) || changed;
    if (ledger_plan_orphaned(f, a) > 0) {
        ledger_plan_review(f, a, 0);
        changed = true;
    }
    is_over = f->s.now_ms >= a->cur.end_ms && ledger_window_now(f, a, &wid, &end_ms);
    /* A window that has ended keeps the limit that it had. */
    if (!is_over || wid <= a->cur.wid || f->s.level < LEVEL_GRANTS) {
        changed = ledger_follow_limit(f, a) || changed;
    }
    if (a->every == WINDOW_ROLLING) {
        return ledger_expire(f, a) || changed;
    }
    if (!is_over) {
        return changed;
    }
    if (a->cur.end_ms == LEDGER_PENDING) {
        (void)ledger_calendar_find(ledger_calendar(f, a->cal), f->s.now_ms, &no, &end_ms);
        a->wid_base = (int64_t)wid - no;
    }
    if (wid <= a->cur.wid) { /* Its end is known now, or has moved. */
        a->cur.end_ms = end_ms;
        ledger_window_rule_resume(f, a);
    } else {
        ledger_next_window(f, a, wid, end_ms);
    }
    return true;
}

bool ledger_open(struct fsm *f, uint64_t acct, uint32_t wid, struct ledger_at *ret)
{
    ret->place.moves = TABLE_NOWHERE;
    return ledger_open_at(f, acct, wid, ret);
}

bool ledger_open_at(struct fsm *f, uint64_t acct, uint32_t wid, struct ledger_at *at)
{
    struct ledger_account *a = &at->a;
    const struct ledger_window *old;
    bool found = ledger_account_find(f, acct, a, &at->place);

    if (!found) {
        return false;
    }
    if (ledger_roll(f, a)) {
        ledger_account_put(f, a);
        found = ledger_account_find(f, acct, a, &at->place); /* Its name has moved. */
        ASSERT(found);
    }
    at->is_cur = wid == a->cur.wid;
    if (at->is_cur) {
        at->w = a->cur;
        return true;
    }
    old = ledger_old_next(f, acct, wid, true);
    if (old == NULL || old->wid != wid) {
        return false;
    }
    at->w = *old;
    if (fsm_level(f) >= LEDGER_LEVEL_SUMS) {
        sums_trim(&at->w);
    }
    return true;
}

void ledger_open_present(struct fsm *f, uint64_t acct, struct ledger_at *ret)
{
    ret->a.id = 0;
    (void)ledger_open(f, acct, 0, ret); /* It rolls, and the window's number does not matter. */
    ASSERT(ret->a.id == acct && acct != 0);
    ret->is_cur = true;
    ret->w = ret->a.cur;
}

static void ledger_close_old(struct fsm *f, struct ledger_at *at)
{
    struct buf *k = fsm_key(f);

    record_key_u64(k, at->a.id);
    record_key_u32(k, at->w.wid);
    (void)table_remove(&f->tables[FSM_T_WINDOW], buf_slice(k));
    ledger_close_window(f, &at->a, &at->w);
    at->a.n_old--;
    ledger_account_put(f, &at->a);
}

i128 ledger_room(struct fsm *f, const struct ledger_account *a, const struct ledger_window *w)
{
    if (a->prepaid && credit_suspended_ms(f) > 0) {
        return 0;
    }
    if (!child_is_account(a->budget) || PLANTED(child_unbounded)) {
        struct account_view linked = {.budget = a->budget, .live = a->live};

        linked.held = ledger_pool_lent(f, a->id);
        ledger_merge_add_linked(f, &linked);
        return i128_max(0, ledger_avail(w) - linked.posted - linked.held - linked.presumed);
    }
    fsm_child_books(f, a, w);
    return child_tree_funds(fsm_children(f), a->id).avail;
}

static void ledger_put_and_find(struct fsm *f, struct ledger_at *at)
{
    bool found;

    ledger_account_put(f, &at->a);
    found = ledger_account_find(f, at->a.id, &at->a, &at->place); /* Its name has moved. */
    ASSERT(found);
}

/* An earlier window ends in the future only after the time was set back (ledger_rewind.c). */
static void ledger_forward_late(struct fsm *f, struct ledger_at *at)
{
    if (at->w.end_ms > f->s.now_ms && at->w.posted > 0 && fsm_rewound_ms(f) > 0 &&
        at->a.every != WINDOW_ROLLING) {
        const struct pool_payment payment = ledger_pool_follow(f, at);

        ledger_carry_over(f, &at->a, &at->w);
        ledger_put_and_find(f, at);
        if (payment.pool != 0) { /* Otherwise what has moved would look like a refund. */
            ledger_window_put(f, at->a.id, &at->w);
            ledger_pool_pay(f, payment);
            (void)ledger_account_find(f, at->a.id, &at->a, &at->place);
        }
    }
}

void ledger_save(struct fsm *f, struct ledger_at *at)
{
    struct pool_payment payment;

    if (!at->is_cur) {
        ledger_forward_late(f, at);
    }
    if (at->w.doubt > 0 || at->a.cur.doubt > 0) {
        ledger_doubt_follow(f, at);
    }
    sums_settle_ceiling(&at->w);
    if (!at->is_cur && ledger_plan_late(f, &at->a, &at->w)) {
        ledger_put_and_find(f, at);
    }
    if (at->a.uncovered > 0) {
        credit_cover(f, at);
    }
    if (at->a.prepaid) {
        credit_follow(f, at);
    }
    if (child_is_account(at->a.budget)) { /* Child keys are too many to have events. */
        fsm_child_books(f, &at->a, &at->w);
    } else {
        ledger_event_look(f, &at->a, &at->w);
    }
    payment = ledger_pool_follow(f, at);
    if (at->is_cur) {
        if (at->w.limit > at->a.cur.limit && f->s.level >= REFUSAL_LEVEL_RAISE) {
            at->w.refused_ms = 0; /* Spending since the refusal could hide the raise. */
        }
        at->a.cur = at->w;
        ledger_account_put_at(f, &at->a, &at->place);
    } else if (at->w.held > 0 || at->w.presumed > 0 || ledger_hears_late(f, &at->a)) {
        ledger_window_put(f, at->a.id, &at->w);
    } else {
        ledger_close_old(f, at);
    }
    ledger_pool_pay(f, payment);
    if (!at->is_cur) {
        ledger_pool_catch_up(f, at->a.id, at->a.cur.wid);
    }
}

/* --- budgets --- */

uint64_t ledger_budget_account(const struct fsm *f, struct slice name)
{
    const struct table_rec *rec = table_get(&f->tables[FSM_X_BUDGET], name);
    struct record_reader r;

    if (rec == NULL) {
        return 0;
    }
    r = (struct record_reader){table_value(rec), false};
    return record_var(&r);
}

/* What is spent in the present window, or may be for all that is known, cannot be said in another
 * unit; while that is nothing, the budget gets a new account. */
static int ledger_unit_check(const struct fsm *f, const struct ledger_account *a,
                             struct errmsg *err)
{
    const struct ledger_window *w = ledger_old_next(f, a->id, 0, true);
    char text[AMOUNT_TEXT_BYTES];
    struct account_view now;
    i128 spent;
    int rv;

    if (fsm_level(f) < CMD_LEVEL_UNIT) {
        errmsg_set(err, "budget %.*s: spec.unit: its account counts %s; choose another name",
                   SLICE_FMT(a->budget), unit_name(a->unit));
        return Q_EINVAL;
    }
    rv = fsm_account_by_id(f, a->id, &now);
    ASSERT(rv == 0);
    spent = now.posted + a->cur.presumed;
    for (; w != NULL; w = ledger_old_next(f, a->id, w->wid, false)) {
        spent += w->presumed;
    }
    if (spent > 0) {
        errmsg_set(err,
                   "budget %.*s: spec.unit: %s %s are counted as spent, which another unit cannot "
                   "say; choose another name, or change the unit when a new window has begun",
                   SLICE_FMT(a->budget), amount_text(spent, unit_decimals(a->unit), text),
                   unit_name(a->unit));
        return Q_EINVAL;
    }
    return 0;
}

int ledger_budget_check(const struct fsm *f, struct slice name, const struct spec_budget *b,
                        struct errmsg *err)
{
    struct ledger_account a;

    if (credit_budget_check(f, name, b, err) != 0 ||
        (b->each.n > 0 && ledger_each_check(f, name, b, err) != 0)) {
        return Q_EINVAL;
    }
    if (ledger_account(f, ledger_budget_account(f, name), &a) && a.unit != b->unit &&
        ledger_unit_check(f, &a, err) != 0) {
        return Q_EINVAL;
    }
    if (!window_is_plain(&b->window) && f->tables[FSM_T_CALENDAR].n >= LEDGER_CALENDARS_MAX) {
        errmsg_set(err, "budget %.*s: spec.window: more than %d rules and zones are in use",
                   SLICE_FMT(name), LEDGER_CALENDARS_MAX);
        return Q_EINVAL;
    }
    return 0;
}

static void ledger_every_set(struct fsm *f, struct ledger_account *a, const struct spec_window *w)
{
    a->every = w->every;
    a->rolling_ms = w->rolling_ms;
    a->cal = ledger_calendar_take(f, w);
}

/* Does a window of @to hold one of @was, or nearly all of it? */
static bool ledger_every_holds(enum window_every to, enum window_every was)
{
    return was != WINDOW_ONCE && was != WINDOW_ROLLING && to != WINDOW_ROLLING &&
           (to == WINDOW_ONCE || to >= was);
}

/* Another time zone or anchor, or a longer window, is no second budget. */
static void ledger_carry(struct fsm *f, struct ledger_account *a, const struct ledger_window *was)
{
    sums_carry(f, a, ledger_bucket_of(a, was, f->s.now_ms));
    a->cur.marks = was->marks;
    a->cur.over_bits = was->over_bits;
}

/* Another rule of windows below LEVEL_ONE_BEHAVIOR: the present one is cut short, and the numbers
 * of the new ones begin above it. A rolling one is posted there as it stands. */
static void ledger_every_change(struct fsm *f, struct ledger_account *a,
                                const struct spec_window *w, i128 limit, enum ledger_fate fate)
{
    uint32_t old_cal = a->cal, wid = a->cur.wid + 1;
    const struct ledger_window was = a->cur;

    a->cur.end_ms = i128_to_i64_sat(i128_min(a->cur.end_ms, f->s.now_ms));
    ledger_bucket_drop(f, a->id);
    ledger_retire_window(f, a);
    ledger_every_set(f, a, w);
    ledger_calendar_leave(f, old_cal);
    ledger_first_window(f, a, wid, limit);
    if (fate == LEDGER_FATE_CARRIED) {
        ledger_carry(f, a, &was);
    } else {
        ledger_import_forget(f, a->budget);
    }
}

static bool ledger_every_same(const struct fsm *f, const struct ledger_account *a,
                              const struct spec_window *w)
{
    char name[CALENDAR_NAME_BYTES];
    bool plain = window_is_plain(w);

    if (a->every != w->every || a->rolling_ms != w->rolling_ms || (a->cal == 0) != plain) {
        return false;
    }
    return plain || slice_eq(ledger_calendar(f, a->cal)->name, calendar_name(w, name));
}

enum ledger_fate ledger_fate_of(const struct fsm *f, const struct ledger_account *a,
                                const struct spec_budget *b)
{
    if (a->unit != b->unit || a->prepaid != b->prepaid) {
        return LEDGER_FATE_REPLACED;
    }
    if (ledger_every_same(f, a, &b->window)) {
        return LEDGER_FATE_KEPT;
    }
    return fsm_level(f) >= LEVEL_ONE_BEHAVIOR || (fsm_level(f) >= CMD_LEVEL_CARRY &&
                                                  ledger_every_holds(b->window.every, a->every))
               ? LEDGER_FATE_CARRIED
               : LEDGER_FATE_RESET;
}

void ledger_name(struct fsm *f, struct slice name, uint64_t id)
{
    buf_add_slice(fsm_key(f), name);
    record_add_var(fsm_value(f), id);
    fsm_put(f, FSM_X_BUDGET);
    fsm_each_count(f, name, true);
}

/* Nodes may hold credit of it, and requests that are under way settle there: it lives on under a
 * name that no budget can have until they have given it back (ledger_sweep_account). */
#define LEDGER_NAMELESS '~'

/* It stays under this name until its window ends, so that the budget finds what those requests have
 * cost if it returns to that unit. Returns "" if it gets no such name. */
static struct slice ledger_unit_name(struct fsm *f, struct slice budget, enum unit unit,
                                     bool prepaid)
{
    return f->s.level < LEVEL_ONE_BEHAVIOR || prepaid || spec_is_child(budget) ||
                   budget.n + 3 > NAME_BYTES_MAX
               ? SLICE("")
               : slice_str(arena_printf(&f->arena, "%c%c%d%.*s", LEDGER_NAMELESS, LEDGER_NAMELESS,
                                        unit, SLICE_FMT(budget)));
}

void ledger_account_rename(struct fsm *f, uint64_t id, struct slice name)
{
    struct ledger_at at;

    ledger_open_present(f, id, &at);
    (void)table_remove(&f->tables[FSM_X_BUDGET], at.a.budget);
    fsm_each_count(f, at.a.budget, false);
    at.a.budget = name;
    at.a.live = false;
    at.a.n_alerts = 0;
    ledger_account_put(f, &at.a);
    ledger_name(f, name, id);
}

static void ledger_account_leave(struct fsm *f, const struct ledger_account *a, bool to_prepaid)
{
    struct slice name = ledger_unit_name(f, a->budget, a->unit, a->prepaid || to_prepaid);

    if (name.n == 0 || ledger_budget_account(f, name) != 0) {
        name = slice_str(
            arena_printf(&f->arena, "%c%llu", LEDGER_NAMELESS, (unsigned long long)a->id));
    }
    ledger_account_rename(f, a->id, name);
}

/* Returns the account that @name had when it last counted in the unit of @b, or 0. */
static uint64_t ledger_account_return(struct fsm *f, struct slice name, const struct spec_budget *b)
{
    const struct slice left = ledger_unit_name(f, name, b->unit, b->prepaid);
    const uint64_t id = left.n > 0 ? ledger_budget_account(f, left) : 0;

    if (id != 0) {
        ledger_account_rename(f, id, name);
    }
    return id;
}

/* No other account reaches this window number. Jobs find an account by its name, and must not take
 * a balance for the budget that had the name before. */
#define LEDGER_PREPAID_WID (1u << 27)

static void ledger_account_new(struct fsm *f, struct slice name, const struct spec_budget *b)
{
    struct ledger_account a = {.id = ++f->s.acct_next,
                               .budget = name,
                               .unit = b->unit,
                               .mode = b->mode,
                               .base = b->limit,
                               .prepaid = b->prepaid,
                               .low_balance = b->low_balance,
                               .live = true};

    a.base *= PLANTED(limit_doubled) ? 2 : 1;
    ledger_event_thresholds(&a, b);
    ledger_every_set(f, &a, &b->window);
    ledger_first_window(f, &a, b->prepaid ? LEDGER_PREPAID_WID : 0, a.base);
    ledger_account_put(f, &a);
    ledger_name(f, name, a.id);
}

/* A budget that was deleted and made again finds its account, and what was spent in the window.
 * Raising a limit counts at once; after lowering it below what is posted, held and presumed nothing
 * is granted, and `ceil` is what is still promised. */
static void ledger_budget_change(struct fsm *f, struct slice name, const struct spec_budget *b,
                                 bool always_carries)
{
    struct ledger_at at;
    uint64_t id = ledger_child_renew(f, name);
    const enum ledger_fate fate =
        ledger_account(f, id, &at.a) ? ledger_fate_of(f, &at.a, b) : LEDGER_FATE_KEPT;

    if (fate == LEDGER_FATE_REPLACED) {
        /* ledger_budget_check() has seen that nothing is lost. */
        ledger_account_leave(f, &at.a, b->prepaid);
        id = ledger_account_return(f, name, b);
    }
    if (id == 0) {
        ledger_account_new(f, name, b);
        if (b->rollover == 0 && b->n_grants == 0) {
            return;
        }
        id = f->s.acct_next;
    }
    if (fate == LEDGER_FATE_CARRIED) {
        fsm_child_review_budget(f, name); /* Its payments get the date that its spending gets. */
    }
    ledger_open_present(f, id, &at);
    at.a.live = true;
    if (at.a.every == WINDOW_ONCE) {
        at.a.cur.end_ms = INT64_MAX; /* ledger_child_ends() */
    }
    ledger_event_mode(f, &at.a, b->mode);
    at.a.mode = b->mode;
    at.a.base = b->prepaid ? at.a.base : b->limit;
    at.a.low_balance = b->low_balance;
    ledger_event_thresholds(&at.a, b);
    if (f->s.level >= LEVEL_ONE_BEHAVIOR && !ledger_every_same(f, &at.a, &b->window)) {
        ledger_window_rule_set(f, &at.a, &b->window);
        (void)ledger_roll(f, &at.a);
    } else if (f->s.level < LEVEL_ONE_BEHAVIOR && fate != LEDGER_FATE_KEPT) {
        ledger_every_change(f, &at.a, &b->window, ledger_limit(f, &at.a),
                            always_carries ? LEDGER_FATE_CARRIED : fate);
    }
    at.w = at.a.cur;
    ledger_plan_declare(f, &at, b);
    ledger_save(f, &at);
    fsm_child_review_budget(f, name);
}

void ledger_budget_set(struct fsm *f, struct slice name, const struct spec_budget *b)
{
    ledger_budget_change(f, name, b, false);
}

void ledger_budget_set_carried(struct fsm *f, struct slice name, const struct spec_budget *b)
{
    ledger_budget_change(f, name, b, true);
}

void ledger_budget_drop(struct fsm *f, struct slice name)
{
    struct ledger_at at;
    uint64_t id = ledger_budget_account(f, name);
    bool found;

    if (id != 0) {
        found = ledger_open(f, id, 0, &at);
        (void)found;
        at.a.live = false;
        ledger_account_put(f, &at.a);
    }
}

/* --- what time closes --- */

static void ledger_post_presumed(struct fsm *f, uint64_t acct, uint32_t wid)
{
    struct ledger_at at;

    if (!ledger_open(f, acct, wid, &at)) {
        return;
    }
    for (struct ledger_lease l = {0}; ledger_lease_next(f, acct, wid, &l);) {
        if (l.presumed) {
            sums_prove(f, &at, ledger_out(&l), 0);
            ledger_lease_remove(f, &l);
        }
    }
    ledger_save(f, &at);
}

void ledger_forget(struct fsm *f, const struct ledger_account *a)
{
    const struct table_rec *rec;
    const uint64_t id = a->id;
    struct buf *k = fsm_key(f);

    buf_add_slice(k, a->budget);
    (void)table_remove(&f->tables[FSM_X_BUDGET], buf_slice(k));
    fsm_each_count(f, a->budget, false);
    ledger_import_forget(f, a->budget);
    for (uint32_t n = a->n_history; n > 0; n--) {
        k = fsm_key(f);
        record_key_u64(k, id);
        rec = table_next(&f->tables[FSM_T_HISTORY], buf_slice(k), true);
        ASSERT(rec != NULL);
        buf_clear(k);
        buf_add_slice(k, table_key(rec));
        (void)table_remove(&f->tables[FSM_T_HISTORY], buf_slice(k));
    }
    for (struct ledger_lease l = {0}; ledger_lease_next(f, id, a->cur.wid, &l);) {
        ledger_lease_remove(f, &l);
    }
    ledger_bucket_drop(f, id);
    ledger_grants_forget(f, id, 0);
    ledger_calendar_leave(f, a->cal);
    k = fsm_key(f);
    record_key_u64(k, id);
    (void)table_remove(&f->tables[FSM_T_ACCOUNT], buf_slice(k));
    ledger_pool_forget(f, id, 0, UINT32_MAX);
}

/* An idle value of a budget with `each` keeps its override, even if it has spent nothing. */
static bool ledger_keeps_override(const struct fsm *f, const struct ledger_account *a)
{
    return f->s.level >= SELF_SERVICE_LEVEL && a->ovr_until_ms > f->s.now_ms &&
           fsm_budget_rests(f, a->budget);
}

/* Whether others can still spend money of @a, which a budget of that name must not have again. */
static bool ledger_backs_others(const struct fsm *f, const struct ledger_account *a)
{
    return (a->plan.cuts > 0 && a->plan.next_ms > f->s.now_ms) || ledger_pool_lent(f, a->id) > 0;
}

/* Whether it is too late for a node to prove what it spent of @w. */
static bool ledger_is_final(const struct fsm *f, const struct ledger_window *w)
{
    return w->end_ms <= f->s.now_ms && fsm_time_has_waited(f, w->end_ms + LEDGER_CLOSE_MS);
}

static void ledger_sweep_account(struct fsm *f, uint64_t acct)
{
    const struct ledger_window *w = ledger_old_next(f, acct, 0, true);
    struct ledger_account a;
    struct ledger_at at;

    while (w != NULL) {
        uint32_t wid = w->wid;
        if (w->held == 0 && w->presumed == 0 && w->end_ms <= f->s.now_ms - LEDGER_LATE_MS &&
            !ledger_pool_awaits(f, acct, wid) && ledger_open(f, acct, wid, &at)) {
            if (ledger_is_final(f, &at.w) || !ledger_has_overdraft(f, &at.a)) {
                ledger_close_old(f, &at);
            }
        } else if (w->presumed > 0 && ledger_is_final(f, w)) {
            ledger_post_presumed(f, acct, wid);
        }
        w = ledger_old_next(f, acct, wid, false);
    }
    if (!ledger_account(f, acct, &a) || ledger_merge_sweep(f, a.budget)) {
        return;
    }
    if (a.is_repaired && ledger_window_rule_follow(f, &a)) {
        ledger_account_put(f, &a);
        return;
    }
    if (a.cur.end_ms == LEDGER_PENDING && a.cur.posted > 0 && f->s.level >= CMD_LEVEL_SET_TIME) {
        (void)ledger_open(f, acct, a.cur.wid, &at); /* Its spending belongs to the first window. */
        return;
    }
    if (a.live || ledger_plan_sweep(f, &a) || ledger_backs_others(f, &a) ||
        (a.cur.end_ms > f->s.now_ms && ledger_keeps_override(f, &a)) || ledger_has_skipped(f, &a)) {
        return;
    }
    if (a.every == WINDOW_ROLLING && ledger_open(f, acct, a.cur.wid, &at)) {
        a = at.a; /* What is too old has gone. */
    }
    if (a.n_old == 0 && a.cur.held == 0 && a.budget.p[0] == LEDGER_NAMELESS &&
        (a.budget.p[1] != LEDGER_NAMELESS || ledger_is_final(f, &a.cur) ||
         (a.mode == SPEC_MODE_HARD && a.cur.posted + a.cur.presumed + a.dates.left_out == 0))) {
        ledger_forget(f, &a);
    } else if (a.n_old == 0 && a.cur.held == 0 && a.cur.presumed == 0 &&
               (a.cur.end_ms <= f->s.now_ms ||
                (a.every == WINDOW_ROLLING && a.cur.posted == 0 &&
                 !ledger_refunded_since(&a, f->s.now_ms - a.rolling_ms -
                                                LEDGER_BUCKET_MS(a.rolling_ms))) ||
                ledger_child_ends(f, &a)) &&
               !ledger_import_keeps(f, a.budget)) {
        ledger_forget(f, &a);
    }
}

void ledger_sweep(struct fsm *f, size_t n)
{
    struct ledger_account a = {.id = f->s.sweep_acct};

    for (size_t i = 0; i < n; i++) {
        if (!ledger_account_next(f, &a)) {
            f->s.sweep_acct = 0;
            return;
        }
        f->s.sweep_acct = a.id;
        ledger_pool_catch_up(f, a.id, a.cur.wid);
        ledger_sweep_account(f, a.id);
    }
}

/* In FSM_T_QUOTA:
 *
 *   'b' 0, "", node  -> the id of its last charge that was booked */
#include "raft/state/each/ledger_book.h"

#include "base/check.h"
#include "raft/state/each/fsm_each_team.h"
#include "raft/state/each/ledger_merge.h"
#include "raft/state/plan/ledger_plan.h"
#include "raft/state/quotas/quota_keys.h"
#include "raft/state/sums.h"

#define BOOK_AMOUNT_MAX ((i128)1 << 100)

static_assert(BOOK_CHARGES_MAX * BOOK_CHARGE_BYTES_MAX <= CMD_BOOK_BYTES_MAX, "a full batch fits");

void book_charge_write(struct buf *out, const struct book_charge *c)
{
    const i128 numbers[] = {c->id, c->at_ms, c->spent, c->estimated, c->doubt};

    record_add_text(out, c->budget);
    record_add_text(out, c->user);
    record_add_text(out, c->team);
    buf_add_u8(out, (uint8_t)c->unit);
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++) {
        record_add_var(out, (unsigned __int128)numbers[i]);
    }
}

/* Whether fsm_each_name() can have made @name, and an account can have it. */
static bool book_is_value(struct slice name)
{
    const size_t first = slice_find(name, '/') + 1;
    bool is_value = name.n <= NAME_BYTES_MAX && first < name.n && spec_is_child(name) &&
                    slice_find(name, 0) == name.n;

    for (size_t i = first; i < name.n; i++) {
        is_value = is_value && name.p[i] > ' ' && name.p[i] < 0x7f && name.p[i] != '/';
    }
    return is_value;
}

bool book_charge_read(struct record_reader *r, struct book_charge *ret)
{
    uint8_t unit;

    ret->budget = record_text(r);
    ret->user = record_text(r);
    ret->team = record_text(r);
    unit = record_u8(r);
    ret->unit = unit < UNIT_N_ ? (enum unit)unit : UNIT_USD;
    ret->id = record_var_amount(r);
    ret->at_ms = (int64_t)MIN(record_var_amount(r), FSM_TIME_MS_MAX);
    ret->spent = record_var_amount(r);
    ret->estimated = record_var_amount(r);
    ret->doubt = record_var_amount(r);
    return !r->bad && unit < UNIT_N_ && book_is_value(ret->budget) &&
           ret->user.n <= NAME_BYTES_MAX && ret->team.n <= NAME_BYTES_MAX &&
           ret->spent <= BOOK_AMOUNT_MAX && ret->doubt <= ret->spent &&
           ret->estimated <= ret->spent - ret->doubt;
}

static struct quota_key book_key(uint32_t node)
{
    struct quota_key k = fsm_quota_key(QUOTA_KEY_BOOK, 0, SLICE(""));

    fsm_quota_key_u64(&k, node);
    return k;
}

i128 ledger_book_last(const struct fsm *f, struct slice node)
{
    const struct fsm_member *m = fsm_member_find(f, node);
    const struct quota_key k = book_key(m != NULL ? m->node : 0);
    const struct table_rec *rec = table_get(&f->tables[FSM_T_QUOTA], quota_key_slice(&k));

    return rec != NULL ? record_var_amount(&(struct record_reader){table_value(rec), false}) : 0;
}

void ledger_book_forget(struct fsm *f, uint32_t node)
{
    const struct quota_key k = book_key(node);

    (void)table_remove(&f->tables[FSM_T_QUOTA], quota_key_slice(&k));
}

/* Only what exceeds a hard limit is overrun, so that users within theirs raise no events. No lease
 * bounds a charge, so this keeps a false one from making a record unreadable. */
static void book_post(struct fsm *f, struct ledger_at *at, const struct book_charge *c)
{
    const i128 spent = i128_min(c->spent, i128_max(0, BOOK_AMOUNT_MAX - at->w.posted));

    sums_charge(f, at, spent, at->a.mode == SPEC_MODE_HARD ? ledger_avail(&at->w) : 0);
    sums_mark(f, at, i128_min(c->estimated + c->doubt, spent), i128_min(c->doubt, spent),
              f->s.now_ms);
}

/* Of a closed window only a record remains, and none if the account was not used in it. */
static bool book_closed(struct fsm *f, struct ledger_at *at, const struct book_charge *c,
                        struct ledger_window w)
{
    const struct ledger_window *found;

    record_key_u64(fsm_key(f), at->a.id);
    record_key_u32(&f->key, w.wid);
    found = table_head(table_get(&f->tables[FSM_T_HISTORY], buf_slice(&f->key)));
    if (found != NULL && found->end_ms != w.end_ms) {
        return false;
    }
    at->a.n_history += found == NULL;
    at->is_cur = false;
    at->w = found != NULL ? *found : w;
    if (found == NULL && at->a.plan.rollover > 0) { /* It has carried as if it was unused. */
        at->w.passed.own = at->w.passed.unused = w.limit;
    }
    sums_trim(&at->w);
    sums_reopen(&at->w);
    book_post(f, at, c);
    (void)ledger_plan_late(f, &at->a, &at->w);
    ledger_history_put(f, at->a.id, &at->w);
    if (at->a.n_history > LEDGER_HISTORY_MAX) {
        ledger_history_drop_oldest(f, &at->a);
    }
    ledger_account_put(f, &at->a);
    return true;
}

/* A renewed calendar begins with the present window. All before it counts in the one before. */
static bool book_window(const struct fsm *f, const struct ledger_account *a, int64_t at_ms,
                        uint32_t *ret_wid, int64_t *ret_end_ms)
{
    const struct ledger_calendar *cal = a->cal != 0 ? ledger_calendar(f, a->cal) : NULL;

    if (cal == NULL || cal->n == 0 || at_ms >= ledger_calendar_bound(cal, 0)) {
        return ledger_window_at(f, a, at_ms, ret_wid, ret_end_ms);
    }
    *ret_wid = (uint32_t)(a->wid_base + cal->first - 1);
    *ret_end_ms = ledger_calendar_bound(cal, 0);
    return true;
}

/* Returns false if the charge's window has not ended, or if its number is that of a window under
 * an earlier rule. */
static bool book_ended(struct fsm *f, struct ledger_at *at, const struct book_charge *c)
{
    int64_t end_ms;
    uint32_t wid;

    if (!book_window(f, &at->a, c->at_ms, &wid, &end_ms) || end_ms > f->s.now_ms ||
        wid >= at->a.cur.wid) {
        return false;
    }
    if (!ledger_open(f, at->a.id, wid, at)) {
        return book_closed(f, at, c, sums_empty_window(wid, end_ms, at->a.base));
    }
    if (at->w.end_ms != end_ms) {
        return false;
    }
    book_post(f, at, c);
    ledger_save(f, at);
    return true;
}

static void book_account(struct fsm *f, uint64_t acct, const struct book_charge *c)
{
    struct ledger_at at;

    ledger_open_present(f, acct, &at);
    if (!book_ended(f, &at, c)) {
        ledger_open_present(f, acct, &at);
        book_post(f, &at, c);
        ledger_burn_add(f, &at.a, i128_min(c->spent, INT64_MAX));
        ledger_save(f, &at);
    }
}

/* The money is spent, so only the bound on a team's accounts refuses it. Teams that do not exist
 * share one. A value without a budget of its own stays idle. */
static void book_charge(struct fsm *f, const struct book_charge *c, const struct spec_budget *b)
{
    const struct slice parent = slice_of(c->budget.p, slice_find(c->budget, '/'));
    const bool is_new = ledger_budget_account(f, c->budget) == 0;
    const struct slice team =
        fsm_each_team_of(f, fsm_get(f, KIND_TEAM, c->team, NULL) ? c->team : SLICE(""));
    struct ledger_account a;

    fsm_each_refresh(f, KIND_BUDGET, c->budget);
    if (b->each.n > 0 && !b->prepaid && b->unit == c->unit &&
        !fsm_get(f, KIND_BUDGET, c->budget, NULL) &&
        !(is_new && fsm_each_team_keeps_most(f, parent, team)) &&
        ledger_budget_check(f, c->budget, b, &(struct errmsg){0}) == 0) {
        ledger_budget_set(f, c->budget, b);
        ledger_budget_drop(f, c->budget);
        if (is_new) {
            fsm_each_team_take(f, KIND_BUDGET, c->budget, team);
            fsm_each_team_release(f, KIND_BUDGET, c->budget, EACH_LIVE);
        }
    }
    if (ledger_account(f, ledger_budget_account(f, c->budget), &a) && !a.prepaid &&
        a.unit == c->unit) {
        book_account(f, a.id, c);
        if (slice_eq(fsm_each_name(&f->arena, parent, c->user), c->budget)) {
            ledger_merge_opened(f, parent, c->user); /* The user may have been renamed. */
        }
    }
}

void ledger_book_apply(struct fsm *f, const struct cmd *c, struct fsm_result *ret)
{
    const struct fsm_member *m = fsm_member_find(f, c->origin);
    const struct quota_key k = book_key(m != NULL ? m->node : 0);
    struct record_reader r = {c->book, false};
    i128 last = ledger_book_last(f, c->origin);
    struct slice parent = SLICE("");
    char value[RECORD_VAR_BYTES];
    struct book_charge charge;
    struct spec s = {.kind = KIND_BUDGET};

    if (m == NULL || m->removed) {
        fsm_result_fail(ret, Q_EPERM, "%.*s is not a member", SLICE_FMT(c->origin));
        return;
    }
    for (size_t n = 0; r.rest.n > 0; n++) {
        if (n == BOOK_CHARGES_MAX || !book_charge_read(&r, &charge)) {
            fsm_result_fail(ret, Q_EPROTO, "charge %zu is malformed", n);
            return;
        }
    }
    for (r.rest = c->book; r.rest.n > 0 && book_charge_read(&r, &charge);) {
        const struct slice of = slice_of(charge.budget.p, slice_find(charge.budget, '/'));

        if (!slice_eq(of, parent) && !fsm_spec_of(f, KIND_BUDGET, of, &s)) {
            s = (struct spec){.kind = KIND_BUDGET};
        }
        parent = of;
        if (charge.id > last) {
            book_charge(f, &charge, &s.budget);
            last = charge.id;
        }
    }
    table_put(&f->tables[FSM_T_QUOTA], quota_key_slice(&k),
              slice_of(value, (size_t)(record_put_var(value, (unsigned __int128)last) - value)));
}

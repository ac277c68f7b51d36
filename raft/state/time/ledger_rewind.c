/* Accounts when the ledger's time is set back. The window that an account has open keeps its number
 * and becomes the window of the new time, so that numbers never repeat. It takes over the spending
 * of every window that has not ended by the new time. */
#include "base/check.h"
#include "base/plant.h"
#include "raft/state/each/ledger_raise.h"
#include "raft/state/plan/ledger_plan.h"
#include "raft/state/pool/ledger_pool.h"
#include "raft/state/sums.h"
#include "raft/state/time/fsm_time.h"

static struct slice rewind_key(uint64_t acct, uint32_t wid, char space[12])
{
    const uint64_t id = htobe64(acct);
    const uint32_t no = htobe32(wid);

    memcpy(space, &id, sizeof id);
    memcpy(space + sizeof id, &no, sizeof no);
    return slice_of(space, 12);
}

/* The first closed window of the account whose number is @wid or above. */
static const struct ledger_window *rewind_closed(const struct fsm *f, uint64_t acct, uint32_t wid)
{
    char space[12];
    const struct slice key = rewind_key(acct, wid, space);
    const struct table_rec *rec = table_next(&f->tables[FSM_T_HISTORY], key, true);

    return rec != NULL && slice_starts(table_key(rec), slice_of(key.p, 8)) ? table_head(rec) : NULL;
}

bool ledger_has_skipped(const struct fsm *f, const struct ledger_account *a)
{
    const struct ledger_window *w;

    if (f->tables[FSM_T_TIME].n == 0) {
        return false;
    }
    if (a->every == WINDOW_ROLLING) {
        return fsm_time_has_skipped(f,
                                    a->burn_ms + a->rolling_ms + LEDGER_BUCKET_MS(a->rolling_ms));
    }
    for (w = rewind_closed(f, a->id, 0); w != NULL; w = rewind_closed(f, a->id, w->wid + 1)) {
        if (w->posted > 0 && fsm_time_has_skipped(f, w->end_ms)) {
            return true;
        }
    }
    return a->cur.posted > 0 && fsm_time_has_skipped(f, a->cur.end_ms);
}

void ledger_carry_over(struct fsm *f, struct ledger_account *a, struct ledger_window *w)
{
    struct ledger_account lost = *a;
    const i128 amount = w->posted;

    sums_carry_over(f, PLANTED(rewind_frees_spending) ? &lost : a, w);
    ledger_pool_move(f, a->id, w, 0, a, amount);
}

/* The earliest window that has not ended after all has the carry that is right. */
static void rewind_passed(struct fsm *f, struct ledger_account *a, struct ledger_window *w,
                          struct ledger_window *earliest)
{
    if (w->wid < earliest->wid) {
        *earliest = *w;
    }
    ledger_plan_reopen(f, a, w);
}

static void rewind_closed_windows(struct fsm *f, struct ledger_account *a, bool carries,
                                  struct ledger_window *earliest)
{
    const struct ledger_window *found;
    char space[12];

    for (uint32_t wid = 0; (found = rewind_closed(f, a->id, wid)) != NULL;) {
        struct ledger_window w = *found;
        wid = w.wid + 1;
        if (w.end_ms <= f->s.now_ms) {
            continue;
        }
        if (carries) {
            ledger_carry_over(f, a, &w);
            rewind_passed(f, a, &w, earliest);
        }
        (void)table_remove(&f->tables[FSM_T_HISTORY], rewind_key(a->id, w.wid, space));
        a->n_history--;
    }
}

/* Nodes are about to report on the credit that they hold of an earlier window. As long as its end
 * is ahead, ledger_save() carries that over too. Presumed credit may never be reported. */
static void rewind_open_windows(struct fsm *f, struct ledger_account *a, bool carries,
                                struct ledger_window *earliest)
{
    const struct ledger_window *found = ledger_old_next(f, a->id, 0, true);

    while (found != NULL) {
        struct ledger_window w = *found;
        if (w.end_ms > f->s.now_ms) {
            w.end_ms = f->s.now_ms;
            if (carries) {
                sums_carry(f, a, (struct ledger_bucket){.posted = w.presumed});
                ledger_carry_over(f, a, &w);
                rewind_passed(f, a, &w, earliest);
                w.end_ms += w.held > 0 || w.presumed == 0 ? LEDGER_LATE_MS : 0;
            }
            ledger_window_put(f, a->id, &w);
        }
        found = ledger_old_next(f, a->id, w.wid, false);
    }
}

static void rewind_present_window(const struct fsm *f, struct ledger_account *a)
{
    int64_t start_ms;
    uint32_t no;

    if (a->cal == 0) {
        window_bounds(a->every, f->s.now_ms, &start_ms, &a->cur.end_ms);
        a->wid_base = (int64_t)a->cur.wid - window_id(a->every, f->s.now_ms);
    } else if (ledger_calendar_find(ledger_calendar(f, a->cal), f->s.now_ms, &no, &a->cur.end_ms)) {
        a->wid_base = (int64_t)a->cur.wid - no;
    } else {
        a->cur.end_ms = LEDGER_PENDING;
    }
}

/* Operators' grants keep the time that they had left. Those in a spec keep their dates. */
static void rewind_grants(struct fsm *f, struct ledger_account *a, const struct rewind *r)
{
    struct ledger_grants was, all = {.n = 0};

    if (ledger_plan_orphaned(f, a) > 0) {
        ledger_plan_review(f, a, 0);
    }
    ledger_grants_load(f, a, &was);
    for (struct ledger_grant *g = was.of; g < was.of + was.n; g++) {
        if (g->source != GRANT_FILE && g->until_ms < FSM_TIME_MS_MAX) {
            g->until_ms = rewind_expiry(r, g->until_ms, g->from_ms);
        }
        g->from_ms = g->from_ms <= r->from_ms ? rewind_past(r, g->from_ms) : g->from_ms;
        g->lapsed = g->until_ms > r->to_ms && !g->is_revoked ? 0 : g->lapsed;
        (void)ledger_grants_add(&all, g);
    }
    ledger_plan_save(f, a, &a->cur, &all);
}

static void rewind_account(struct fsm *f, struct ledger_account *a, const struct rewind *r)
{
    const bool is_calendar = a->every != WINDOW_ONCE && a->every != WINDOW_ROLLING;
    const int64_t end_ms = a->cur.end_ms;
    struct ledger_window earliest = sums_empty_window(a->cur.wid, 0, 0);

    (void)sums_repair(f, a);
    for (size_t i = 0; i < a->n_refunds; i++) {
        a->refunds[i].at_ms = rewind_past(r, a->refunds[i].at_ms);
    }
    a->burn_ms = rewind_past(r, a->burn_ms);
    a->warned_ms = rewind_past(r, a->warned_ms);
    a->ovr_until_ms = rewind_end(r, a->ovr_until_ms);
    if (ledger_has_plan(a)) {
        rewind_grants(f, a, r);
    }
    rewind_closed_windows(f, a, is_calendar, &earliest);
    rewind_open_windows(f, a, is_calendar, &earliest);
    if (a->every == WINDOW_ROLLING) {
        ledger_bucket_rewind(f, a);
    } else if (is_calendar && a->cur.end_ms > r->to_ms) {
        rewind_present_window(f, a);
    } else if (a->every == WINDOW_ONCE && a->cur.end_ms != INT64_MAX) {
        a->cur.end_ms = rewind_end(r, a->cur.end_ms); /* Set by ledger_child_ends(). */
    }
    if (a->plan.rollover > 0 && (earliest.wid < a->cur.wid ||
                                 (a->cur.end_ms != LEDGER_PENDING && a->cur.end_ms < end_ms))) {
        a->cur.terms.carry = i128_min(earliest.terms.carry, a->plan.rollover);
        ledger_plan_limit(f, a, &a->cur);
    }
    ledger_account_put(f, a);
}

void ledger_rewind(struct fsm *f, const struct rewind *r)
{
    ledger_calendar_rewind(f);
    ledger_raise_rewind(f, r->from_ms - r->to_ms);
    for (struct ledger_account a = {0}; ledger_account_next(f, &a);) {
        rewind_account(f, &a, r);
    }
}

/* The former boundaries of a calendar are gone, so its window is taken to have begun just then. */
static int64_t return_end_ms(const struct ledger_account *a, int64_t spent_ms)
{
    int64_t start_ms, end_ms;

    window_bounds(a->every, spent_ms, &start_ms, &end_ms);
    return a->cal == 0 ? end_ms : spent_ms + (end_ms - start_ms);
}

void ledger_return(struct fsm *f, int64_t spent_ms)
{
    spent_ms = spent_ms < f->s.now_ms ? spent_ms : f->s.now_ms;
    for (struct ledger_account a = {0}; ledger_account_next(f, &a);) {
        if (a.every == WINDOW_ROLLING) {
            if (sums_repair(f, &a)) {
                ledger_account_put(f, &a);
            }
            ledger_bucket_gather(f, &a, spent_ms);
        } else if (a.every != WINDOW_ONCE && a.cur.posted + a.cur.held + a.cur.presumed > 0 &&
                   f->s.now_ms < return_end_ms(&a, spent_ms)) {
            rewind_present_window(f, &a);
            ledger_account_put(f, &a);
        }
    }
}

/* Accounts when the ledger's time is set back. The window that an account has open keeps its number
 * and becomes the window of the new time, so that numbers never repeat. It takes over the spending
 * of every window that has not ended by the new time. */
#include "base/check.h"
#include "base/plant.h"
#include "raft/state/each/ledger_raise.h"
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

    sums_carry_over(f, PLANTED(rewind_frees_spending) ? &lost : a, w);
}

static void rewind_closed_windows(struct fsm *f, struct ledger_account *a, bool carries)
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
        }
        (void)table_remove(&f->tables[FSM_T_HISTORY], rewind_key(a->id, w.wid, space));
        a->n_history--;
    }
}

/* Nodes are about to report on the credit that they hold of an earlier window. As long as its end
 * is ahead, ledger_save() carries that over too. Presumed credit may never be reported. */
static void rewind_open_windows(struct fsm *f, struct ledger_account *a, bool carries)
{
    const struct ledger_window *found = ledger_old_next(f, a->id, 0, true);

    while (found != NULL) {
        struct ledger_window w = *found;
        if (w.end_ms > f->s.now_ms) {
            w.end_ms = f->s.now_ms;
            if (carries) {
                sums_carry(f, a, (struct ledger_bucket){.posted = w.presumed});
                ledger_carry_over(f, a, &w);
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

static void rewind_account(struct fsm *f, struct ledger_account *a, const struct rewind *r)
{
    const bool is_calendar = a->every != WINDOW_ONCE && a->every != WINDOW_ROLLING;

    (void)sums_repair(f, a);
    for (size_t i = 0; i < a->n_refunds; i++) {
        a->refunds[i].at_ms = rewind_past(r, a->refunds[i].at_ms);
    }
    a->burn_ms = rewind_past(r, a->burn_ms);
    a->warned_ms = rewind_past(r, a->warned_ms);
    a->ovr_until_ms = rewind_end(r, a->ovr_until_ms);
    rewind_closed_windows(f, a, is_calendar);
    rewind_open_windows(f, a, is_calendar);
    if (a->every == WINDOW_ROLLING) {
        ledger_bucket_rewind(f, a);
    } else if (is_calendar && a->cur.end_ms > r->to_ms) {
        rewind_present_window(f, a);
    } else if (a->every == WINDOW_ONCE && a->cur.end_ms != INT64_MAX) {
        a->cur.end_ms = rewind_end(r, a->cur.end_ms); /* Set by ledger_child_ends(). */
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

/* Below LEDGER_LEVEL_SUMS, a refund lowered `posted` and left `unsure` and `doubt` behind, so that
 * `budget resolve` could give the same money back again. The repair never changes `posted`:
 *
 * 1. When the level begins, each refund by hand in a present window is taken off that window's
 *    doubt. With 18 posted, 8 of them doubt, and a refund of 8, the 10 that remain are confirmed.
 *    Older advances forfeit it too (ledger_advance.c), and it follows a user who has been merged.
 *    The record of corrections has the last LEDGER_AUDIT_MAX entries, which bounds this step. A
 *    refund from before those gets only the next one.
 * 2. When an account is next opened, sums_repair() cuts its marks down to what is posted. Readers
 *    do the same until then.
 *
 * A fixed window does not know when its doubt arose, so step 1 may confirm doubt that came after
 * the refund. That errs on the side of the limit, and `budget adjust` can still give it back. */
#include "raft/state/each/ledger_merge.h"
#include "raft/state/sums.h"

static bool repair_is_due(const struct fsm *f, const struct audit_view *e,
                          const struct ledger_account *a)
{
    uint32_t wid;
    int64_t end_ms;

    return e->what == AUDIT_SPENT && e->credit && e->unit == a->unit && !a->prepaid &&
           ledger_window_at(f, a, e->t_ms, &wid, &end_ms) && wid == a->cur.wid;
}

void ledger_repair_refunds(struct fsm *f)
{
    struct ledger_at at;

    for (struct audit_view e = {.no = 0}; fsm_audit_next(f, e.no, &e);) {
        const struct slice heir = ledger_merge_successor(f, e.budget);
        const uint64_t acct = ledger_budget_account(f, heir.n > 0 ? heir : e.budget);

        if (ledger_account(f, acct, &at.a) && repair_is_due(f, &e, &at.a)) {
            const int64_t at_ms = MIN(e.t_ms, f->s.now_ms);

            ledger_open_present(f, acct, &at);
            sums_unmark(f, &at, e.amount, heir.n > 0 ? f->s.now_ms : at_ms); /* Merging redates. */
            ledger_refund_add(&at.a, (struct ledger_refund){at_ms, e.amount});
            ledger_save(f, &at);
        }
    }
}

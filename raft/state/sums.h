/* The movements of money. Nothing else changes the sums of a window, a bucket or a balance.
 * sums.c says what each one does. The caller opens the account, and saves it afterwards. */
#ifndef RAFT_STATE_SUMS_H_
#define RAFT_STATE_SUMS_H_

#include "raft/state/ledger.h"

struct ledger_window sums_empty_window(uint32_t wid, int64_t end_ms, i128 limit);
/* Lets the ceiling fall to the limit, or as close to it as the sums allow. */
void sums_settle_ceiling(struct ledger_window *w);
/* Whether the parts of what is posted fit into each other, as they must after the repair. */
static inline bool sums_are_nested(const struct ledger_bucket *b)
{
    return b->doubt >= 0 && b->doubt <= b->unsure && b->unsure <= b->posted && b->over >= 0 &&
           b->over <= b->posted;
}

/* changes/ledger_window_rule.c: notes the date of @amount, which has just been added to @w. */
void ledger_date_posted(const struct fsm *f, struct ledger_account *a,
                        const struct ledger_window *w, i128 amount);

static inline bool sums_are_strict(const struct fsm *f)
{
    return f->s.level >= LEDGER_LEVEL_SUMS;
}

static inline i128 sums_promised(const struct ledger_window *w)
{
    return w->posted - w->overrun + w->held + w->presumed;
}

/* --- credit --- */

void sums_report(struct fsm *f, struct ledger_at *at, i128 settled, i128 returned, i128 over);
void sums_prove(struct fsm *f, struct ledger_at *at, i128 spent, i128 over);
/* Adds to `held` and `presumed`. Callers use the four names below. */
void sums_lend(struct fsm *f, struct ledger_at *at, i128 held, i128 presumed);

static inline void sums_grant(struct fsm *f, struct ledger_at *at, i128 amount)
{
    sums_lend(f, at, amount, 0);
}

static inline void sums_presume(struct fsm *f, struct ledger_at *at, i128 amount)
{
    sums_lend(f, at, -amount, amount);
}

static inline void sums_resume(struct fsm *f, struct ledger_at *at, i128 amount)
{
    sums_lend(f, at, amount, -amount);
}

static inline void sums_release(struct fsm *f, struct ledger_at *at, i128 amount)
{
    sums_lend(f, at, 0, -amount);
}

/* Lets @w promise @amount more, whatever its limit, because a pool covers that. */
void sums_borrow(struct ledger_window *w, i128 amount);

/* --- spending --- */

/* What exceeds @room is overrun. */
void sums_charge(struct fsm *f, struct ledger_at *at, i128 amount, i128 room);
/* Marks @unsure of what was posted from @from_ms on as unconfirmed, and @doubt of that as doubt. */
void sums_mark(struct fsm *f, struct ledger_at *at, i128 unsure, i128 doubt, int64_t from_ms);
/* @amount is at most what is posted. */
void sums_refund(struct fsm *f, struct ledger_at *at, i128 amount);
/* Gives back @amount of what is unconfirmed, and confirms the rest. */
void sums_confirm(struct fsm *f, struct ledger_at *at, i128 amount);
void sums_free_doubt(struct fsm *f, struct ledger_at *at, i128 most);
/* Moves up to @amount of confirmed spending from @from_ms on into the bucket of @to_ms. */
void sums_postpone(struct fsm *f, struct ledger_at *at, i128 amount, int64_t from_ms,
                   int64_t to_ms);
/* Takes back up to @amount that was posted from @from_ms on. */
void sums_withdraw(struct fsm *f, struct ledger_at *at, i128 amount, int64_t from_ms);
/* The same for a closed window, of which only a record remains. */
void sums_amend(const struct fsm *f, struct ledger_window *w, i128 amount);
/* Readies such a record, which has no ceiling, for a charge. */
void sums_reopen(struct ledger_window *w);

/* --- windows: these change the present window of @a, which the caller stores --- */

void sums_carry(struct fsm *f, struct ledger_account *a, struct ledger_bucket more);
/* Carries the spending of the earlier window @from, and leaves none there. */
void sums_carry_over(struct fsm *f, struct ledger_account *a, struct ledger_window *from);
/* Adds @b to the stored bucket of its number. It must be a part of its window's sums already. */
void sums_merge_bucket(struct fsm *f, struct ledger_bucket b);
/* These two return whether the account has changed. */
bool sums_expire(struct fsm *f, struct ledger_account *a);
bool sums_repair(struct fsm *f, struct ledger_account *a);
/* Cuts what is unconfirmed down to what is posted. */
void sums_trim(struct ledger_window *w);
/* Takes a refund of @amount at @at_ms, which left the marks alone, off those. */
void sums_unmark(struct fsm *f, struct ledger_at *at, i128 amount, int64_t at_ms);

/* --- prepaid balances --- */

void sums_fund(struct fsm *f, struct ledger_at *at, i128 more);
void sums_bill(struct fsm *f, struct ledger_at *at, i128 amount);
void sums_bill_late(struct fsm *f, struct ledger_at *at, i128 amount, i128 waived);
/* After @loss of the late charges was withdrawn, keeps only what leases still overlap. */
void sums_cover(struct fsm *f, struct ledger_at *at, i128 loss);
/* Returns by how much `released` has changed, since it stops at zero. */
i128 sums_write_off(struct ledger_account *a, i128 released, i128 loss);

#endif /* RAFT_STATE_SUMS_H_ */

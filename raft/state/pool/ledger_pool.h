/* Borrowing from a shared pool. Nodes lease only from the member's own account. What a window has
 * promised beyond its limit is a loan, which follows the window's sums whenever they are saved:
 *
 *   member: limit 100, posted 110, held 15     loan: posted 10, held 15     pool: posted 10
 *
 * So the own amount is spent first, and whatever comes back repays the pool first. The spent part
 * of a loan is posted in the pool. The leased part counts against the pool's present window until
 * it is spent or returned. Thread: raft. */
#ifndef RAFT_STATE_POOL_LEDGER_POOL_H_
#define RAFT_STATE_POOL_LEDGER_POOL_H_

#include "raft/state/fsm.h"

/* --- reading --- */

struct pool_terms {
    bool is_pool;
    struct slice from; /* It is valid until the next write. */
    i128 max;          /* 0 if the budget does not borrow. */
};
/* A value of `each` has those of its parent, unless it is an exception. */
struct pool_terms ledger_pool_terms(const struct fsm *f, struct slice budget);
/* Returns what a pool has paid for a window, which may be closed. */
i128 ledger_pool_borrowed(const struct fsm *f, uint64_t acct, uint32_t wid);
/* Fills in `loan` and `is_pool`, and adds what a pool has lent to its `held` and `presumed`. */
void ledger_pool_describe(const struct fsm *f, struct account_view *v);

struct pool_holder { /* A member's window whose leases the pool covers. */
    uint32_t pool_wid;
    uint64_t acct;
    uint32_t wid;
};
/* for (struct pool_holder h = {0}; ledger_pool_holder_next(f, pool, &h);) */
bool ledger_pool_holder_next(const struct fsm *f, uint64_t pool, struct pool_holder *at);

/* --- for the ledger --- */

struct ledger_account;
struct ledger_at;
struct ledger_window;
/* Returns ledger_room() plus what may be borrowed now, and lets the window's ceiling hold that. */
i128 ledger_pool_room(struct fsm *f, struct ledger_at *at);
/* Returns what members' leases hold of the pool @acct. */
i128 ledger_pool_lent(const struct fsm *f, uint64_t acct);
/* Whether members may yet report spending for that window of the pool. */
bool ledger_pool_awaits(const struct fsm *f, uint64_t acct, uint32_t wid);

struct pool_payment {
    uint64_t pool;
    uint32_t wid;
    i128 amount;      /* Negative for a repayment, */
    int64_t since_ms; /* of what was charged from then on. */
};
/* Brings the loan up to date with @at, which is about to be stored. Paying writes to the accounts,
 * so it has to follow that. */
struct pool_payment ledger_pool_follow(struct fsm *f, const struct ledger_at *at);
void ledger_pool_pay(struct fsm *f, struct pool_payment p);
/* Saves the window @wid if it is the present one, and its limit has risen since the loan followed.
 * Time does that, and so does a correction of the window before. */
void ledger_pool_catch_up(struct fsm *f, uint64_t acct, uint32_t wid);
/* Repays the pool for a closed window that has got money back. */
void ledger_pool_amend(struct fsm *f, uint64_t acct, const struct ledger_window *w);
/* @amount of spending has just moved from @w, a window of the account @from, to the present one of
 * @to. What a pool has paid of it goes along, so that it is not borrowed again. @w still counts
 * @moved of the spending that has left it. */
void ledger_pool_move(struct fsm *f, uint64_t from, const struct ledger_window *w, i128 moved,
                      const struct ledger_account *to, i128 amount);
/* Drops the loans of windows @first to @last. What is still out counts as spent. */
void ledger_pool_forget(struct fsm *f, uint64_t acct, uint32_t first, uint32_t last);

/* --- for the state machine --- */

/* Fails unless @op leaves every borrower with a pool that fits. All resources have been written. */
void ledger_pool_check_change(struct fsm *f, const struct cmd_resource_op *op, const struct spec *s,
                              struct fsm_result *ret);
void ledger_pool_set_terms(struct fsm *f, struct slice name, const struct spec_budget *b);
int ledger_pool_bind(void *head, struct slice key, struct slice value);
/* Recomputes what each pool has lent from the loans. Returns 0, or Q_ECORRUPT with a sentence. */
int ledger_pool_check(const struct fsm *f, struct errmsg *err);

#endif /* RAFT_STATE_POOL_LEDGER_POOL_H_ */

/* The records of shared pools, in FSM_T_LOAN. */
#ifndef RAFT_STATE_POOL_POOL_I_H_
#define RAFT_STATE_POOL_POOL_I_H_

#include "raft/state/ledger.h"
#include "raft/state/pool/ledger_pool.h"

struct pool_out { /* The part of one loan, or of all, that is in leases. */
    i128 held, presumed;
};

struct pool_loan {
    uint64_t acct, pool;
    uint32_t wid, pool_wid;
    i128 posted;
    struct pool_out out;
    i128 repayable; /* The part of `posted` that was charged to `pool_wid`, from `since_ms` on. */
    int64_t since_ms;
    i128 promised; /* The window's posted, held and presumed when it was last saved. */
    i128 linked;   /* What linked accounts (ledger_merge.h) had promised of its limit by then. */
};

/* Returns an empty loan if the window has none. */
struct pool_loan pool_loan_get(const struct fsm *f, uint64_t acct, uint32_t wid);
/* Finds the first loan of @acct from @wid on. */
bool pool_loan_from(const struct fsm *f, uint64_t acct, uint32_t wid, struct pool_loan *ret);
/* Replaces @was, also in its pool's sums. An empty loan is removed. */
void pool_loan_put(struct fsm *f, const struct pool_loan *was, const struct pool_loan *is);
struct pool_out pool_lent(const struct fsm *f, uint64_t pool);

bool pool_terms_get(const struct fsm *f, struct slice name, struct pool_terms *ret);
/* Advances @at, which is "" at first, to the next budget whose own terms name @pool. */
bool pool_member_next(const struct fsm *f, struct slice pool, struct slice *at);
void pool_terms_put(struct fsm *f, struct slice name, const struct pool_terms *t); /* Or NULL. */

static inline i128 pool_loan_total(const struct pool_loan *l)
{
    return l->posted + l->out.held + l->out.presumed;
}

#endif /* RAFT_STATE_POOL_POOL_I_H_ */

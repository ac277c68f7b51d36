/* What a window may spend beyond its budget's limit, and what the ledger stores for that. */
#ifndef RAFT_STATE_PLAN_LEDGER_TERMS_H_
#define RAFT_STATE_PLAN_LEDGER_TERMS_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/money.h"

struct ledger_terms {
    i128 carry;  /* What earlier windows have left unused. */
    i128 grants; /* The signed sum of what its grants have left for it. */
};

/* Returns all that a window may spend. @stated is the limit, or an override of it. */
static inline i128 ledger_amount(i128 stated, const struct ledger_terms *t)
{
    return stated > 0 ? i128_max(0, stated + t->carry + t->grants) : 0;
}

/* What an ended window has passed on. It is corrected whenever the window's sums change. */
struct ledger_passed {
    i128 own;     /* What it uses less than this carries. */
    i128 unused;  /* That difference, when the carry was last corrected. */
    i128 covered; /* Grants that outlast it pay for what it uses beyond this. */
    i128 drawn;   /* What they have paid. */
    bool has_grants;
};

struct ledger_plan { /* Of an account. */
    i128 rollover;   /* The most that carries; 0: nothing does. */
    /* These three are 0 without grants. */
    i128 stated; /* The window's last limit or override above 0. Grants pay for what exceeds it. */
    i128 cuts;   /* The sizes of the negative grants among the present window's terms. */
    int64_t next_ms;   /* When a grant begins or ends next; 0: never. */
    uint64_t revision; /* A value of `each` has followed its parent up to this one. */
    uint32_t n_grants;
};

#endif /* RAFT_STATE_PLAN_LEDGER_TERMS_H_ */

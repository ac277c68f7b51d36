/* What two budgets and their pool may be billed, from the bills, the stated limits and the
 * operator's commands alone. It knows nothing of leases, so its carry and its grants are the most
 * that the ledger's can be. The model test and the simulator share it. */
#ifndef TESTS_UNIT_RAFT_STATE_PLAN_BOOK_H_
#define TESTS_UNIT_RAFT_STATE_PLAN_BOOK_H_

#include "base/rng.h"
#include "raft/state/fsm.h"

#define PLAN_MEMBERS 2
#define PLAN_POOL    PLAN_MEMBERS
#define PLAN_BUDGETS (PLAN_MEMBERS + 1)
#define PLAN_HOURS   2048
#define PLAN_GRANTS  512

extern const char *const plan_names[PLAN_BUDGETS];

struct plan_budget {
    int hours; /* Of a window: 1 or 24. */
    i128 rollover, cap;
    i128 stated, base;                          /* As last seen. */
    i128 limit[PLAN_HOURS], billed[PLAN_HOURS]; /* By the first hour of a window. */
};
struct plan_book {
    i128 usd; /* What a limit of 1 is in the ledger. */
    int64_t first_hour, hour;
    uint64_t audit;
    struct plan_budget of[PLAN_BUDGETS];
    struct plan_grant {
        int to;
        int64_t from_ms, until_ms;
        i128 amount;
    } grants[PLAN_GRANTS];
    size_t n_grants, n_transfers;
    i128 borrowed, carried, granted; /* What the last check has needed of each. */
};

/* Draws the windows, rollovers and caps. Amounts are whole multiples of @usd. */
void plan_book_init(struct plan_book *b, struct rng *rng, i128 usd, bool has_days);

struct plan_change {
    struct cmd cmd; /* It points into the members below. */
    struct cmd_resource_op op;
    char spec[320];
};
void plan_book_put(const struct plan_book *b, int budget, unsigned limit, struct plan_change *ret);
/* Draws a grant, a cut, a transfer, an override or another limit. */
void plan_book_draw(const struct plan_book *b, const struct fsm *f, struct rng *rng,
                    struct plan_change *ret);

void plan_book_applied(struct plan_book *b, const struct fsm *f, const struct cmd *c);
/* @amount is negative for a refund. */
void plan_book_bill(struct plan_book *b, int member, uint32_t wid, i128 amount);
/* Returns what is broken, or NULL. */
const char *plan_book_check(struct plan_book *b);

#endif /* TESTS_UNIT_RAFT_STATE_PLAN_BOOK_H_ */

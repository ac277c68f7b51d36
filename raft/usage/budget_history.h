/* Reads what the ledger remembers of a budget beyond its current sums. Thread: the state's. */
#ifndef RAFT_USAGE_BUDGET_HISTORY_H_
#define RAFT_USAGE_BUDGET_HISTORY_H_

#include "raft/state/fsm.h"

#define BUDGET_HISTORY_MAX 64

struct budget_period {
    int64_t ends_at_ms;
    i128 limit, spent, doubt;
    struct ledger_terms terms; /* They are a part of the limit. */
    i128 borrowed;             /* The part of `spent` that a pool has paid. */
};

/* Returns when the current window began, or 0 if it has no start or that is not known yet. */
int64_t budget_history_start_ms(const struct fsm *f, const struct account_view *a);
/* Stores the latest windows that have ended, oldest first, and returns their number. Windows in
 * which nothing touched the budget are absent. */
size_t budget_history_windows(const struct fsm *f, const struct account_view *a,
                              struct budget_period ret[BUDGET_HISTORY_MAX]);
/* The same for the parts of a rolling window whose spending still counts. */
size_t budget_history_buckets(const struct fsm *f, const struct account_view *a,
                              struct budget_period ret[BUDGET_HISTORY_MAX]);
/* Returns whether the event budget.exhausted was raised in this window and has not been rearmed. */
bool budget_history_is_exhausted(const struct fsm *f, const struct account_view *a);
/* Iterates over the accounts, also idle ones, whose names start with @prefix. Begin with a zeroed
 * @at. */
bool budget_history_next(const struct fsm *f, struct slice prefix, struct account_view *at);
/* Advances @name to the next one that has an account. Begin with "". */
bool budget_history_name_next(const struct fsm *f, struct slice *name);

#endif /* RAFT_USAGE_BUDGET_HISTORY_H_ */

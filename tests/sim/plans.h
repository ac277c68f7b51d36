/* Runs with --plans: the two teams borrow from a pool, and the operator grants and transfers while
 * hours pass. */
#ifndef TESTS_SIM_PLANS_H_
#define TESTS_SIM_PLANS_H_

#include "tests/unit/raft_state/plan_book.h"

struct gov_refusal;

/* These do nothing in other runs. */
void plans_start(void);
/* Makes the budgets among the first @n of @ops ample, and adds the plan. Returns the new count. */
size_t plans_resources(struct cmd_resource_op *ops, size_t n);
bool plans_draw(const struct fsm *f, struct plan_change *ret);
void plans_applied(const struct fsm *f, struct slice entry);
void plans_billed(uint64_t acct, uint32_t wid, i128 cost);
void plans_refused(const struct gov_refusal *why);
/* Lets the healed cluster use up a window. */
void plans_drain(void);

#endif /* TESTS_SIM_PLANS_H_ */

/* What the routes that read a budget share with those that correct one. */
#ifndef NODE_ADMIN_API_BUDGETS_H_
#define NODE_ADMIN_API_BUDGETS_H_

#include "base/slice.h"
#include "raft/state/budget_step.h"

struct call;

/* Raft loop: responds with 404, and asks for a value if @name is a budget with `each`. */
void budgets_not_found(struct call *c, struct slice name);
/* Raft loop. Returns what the caller may add to their budget @b after a fresh login. */
struct self_budget;
struct budget_step budgets_own_step(const struct call *c, const struct self_budget *b);

#endif /* NODE_ADMIN_API_BUDGETS_H_ */

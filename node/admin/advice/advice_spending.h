/* Says how much spending a change of budgets stops counting. Thread: raft. */
#ifndef NODE_ADMIN_ADVICE_ADVICE_SPENDING_H_
#define NODE_ADMIN_ADVICE_ADVICE_SPENDING_H_

#include "node/admin/advice/advice.h"

/* Returns the warnings about applying @change to @before, followed by NULL. */
const char **advice_spending(const struct fsm *before, const struct advice_change *change,
                             struct arena *a);

#endif /* NODE_ADMIN_ADVICE_ADVICE_SPENDING_H_ */

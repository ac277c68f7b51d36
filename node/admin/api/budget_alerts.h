/* An alert on a budget is a name for some of that budget's thresholds, and for the webhook that was
 * created with it. The ledger knows only the budget's `alerts`, so a change that writes or deletes
 * such an alert is extended to change those too. The alert's field `added` says what goes with it.
 * Thread: that of the plan. */
#ifndef NODE_ADMIN_API_BUDGET_ALERTS_H_
#define NODE_ADMIN_API_BUDGET_ALERTS_H_

#include "node/admin/api/api_i.h"

/* Extends c->change before its rights are checked. Returns false if it has refused the call. */
bool budget_alerts_extend(struct call *c);

#endif /* NODE_ADMIN_API_BUDGET_ALERTS_H_ */

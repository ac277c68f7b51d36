/* The state of an alert on a budget. Nothing evaluates it, because the ledger emits its events.
 * Thread: any that may read @f. */
#ifndef NODE_ADMIN_ALERTS_ON_BUDGET_H_
#define NODE_ADMIN_ALERTS_ON_BUDGET_H_

#include "base/jsonw.h"
#include "raft/state/fsm.h"

/* Returns false unless @r is an alert on a budget. */
bool on_budget_read(const struct resource *r, struct arena *arena, struct spec_alert *ret);
/* Returns why @a cannot fire, or NULL. */
const char *on_budget_trouble(const struct fsm *f, const struct spec_alert *a, struct arena *arena);
/* Writes the item of GET status/alerts. Returns false instead if @r is an alert on a query. */
bool on_budget_write_status(const struct fsm *f, const struct resource *r, struct jsonw *w);

#endif /* NODE_ADMIN_ALERTS_ON_BUDGET_H_ */

/* Prometheus gauges for budgets, read from the replicated ledger at each scrape. */
#ifndef NODE_ADMIN_DESCRIBE_BUDGET_METRICS_H_
#define NODE_ADMIN_DESCRIBE_BUDGET_METRICS_H_

#include "base/buf.h"
#include "raft/state/credit/credit.h"

#define BUDGET_METRICS_MAX 2000

/* Appends the first BUDGET_METRICS_MAX budgets by name. The accounts that `each` creates for every
 * value are left out, because their number has no useful bound. Thread: raft. */
void budget_metrics_scrape(const struct fsm *f, struct buf *out);
void budget_metrics_print(const struct account_view *accounts, size_t n, bool is_truncated,
                          struct buf *out);
void budget_metrics_print_loss(const struct credit_budget *b, bool is_first, struct buf *out);

#endif /* NODE_ADMIN_DESCRIBE_BUDGET_METRICS_H_ */

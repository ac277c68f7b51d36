/* Evaluates alerts on the leader, one at a time. Thread: raft. */
#ifndef NODE_ADMIN_ALERTS_ALERTS_H_
#define NODE_ADMIN_ALERTS_ALERTS_H_

#include "base/json.h"
#include "node/telemetry/query/cluster_query.h"

struct alerts;
struct alerts *alerts_new(struct loop *loop, const struct cluster_query_env *finder);
/* Frees @a, and calls @done once no query is running. That may be before it returns. */
void alerts_stop(struct alerts *a, void (*done)(void *arg), void *arg);

/* Returns Q_EINVAL if the alert could never be evaluated. */
int alerts_check(const struct spec_alert *spec, struct errmsg *err);
/* Writes the state of an alert, as @team may see it. That is "" for a role in the cluster. */
void alerts_write_status(const struct fsm *f, struct slice name, struct slice team,
                         struct jsonw *w);

#endif /* NODE_ADMIN_ALERTS_ALERTS_H_ */

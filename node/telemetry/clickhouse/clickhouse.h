/* Archives records in ClickHouse. It is sent whatever the node's store holds, and is queried along
 * with the nodes. It runs on the records thread, with its own connections. The store acts as the
 * queue, so if ClickHouse is slow or down, nothing blocks, memory does not grow, and the nodes
 * alone serve queries. */
#ifndef NODE_TELEMETRY_CLICKHOUSE_CLICKHOUSE_H_
#define NODE_TELEMETRY_CLICKHOUSE_CLICKHOUSE_H_

#include "base/spec/node.h"
#include "node/telemetry/store/records.h"

/* Sets *@ret to NULL if ClickHouse is not configured. Does not connect yet. */
int clickhouse_new(const struct config *cfg, struct records_archive **ret, struct errmsg *err);
void clickhouse_free(struct records_archive *a); /* Call after records_free(). NULL is fine. */

#endif /* NODE_TELEMETRY_CLICKHOUSE_CLICKHOUSE_H_ */

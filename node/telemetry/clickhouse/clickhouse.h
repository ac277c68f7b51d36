/* ClickHouse as the archive of the records: it is sent what the node's store holds, and is asked
 * beside the nodes. All of it runs on the thread of the records, with connections of its own.
 *
 * When it is slow or away: the store is the queue, so nothing waits and no memory grows; questions
 * are answered by the nodes alone. */
#ifndef NODE_TELEMETRY_CLICKHOUSE_CLICKHOUSE_H_
#define NODE_TELEMETRY_CLICKHOUSE_CLICKHOUSE_H_

#include "base/spec/node.h"
#include "node/telemetry/store/records.h"

/* NULL without an error: the configuration names none. Connects to nothing yet. */
int clickhouse_new(const struct config *cfg, struct records_archive **ret, struct errmsg *err);
void clickhouse_free(struct records_archive *a); /* After records_free(). NULL is fine. */

#endif /* NODE_TELEMETRY_CLICKHOUSE_CLICKHOUSE_H_ */

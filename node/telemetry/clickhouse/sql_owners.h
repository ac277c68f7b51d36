/* Compiles the sums of sessions or users to SQL. owners_merge() reads the response. Does no I/O. */
#ifndef NODE_TELEMETRY_CLICKHOUSE_SQL_OWNERS_H_
#define NODE_TELEMETRY_CLICKHOUSE_SQL_OWNERS_H_

#include "node/telemetry/clickhouse/sql_groups.h"
#include "node/telemetry/model/owners.h"

bool sql_owners_apply(const struct sql_scope *s); /* Whether SQL can compute them. */
/* @read has the sums of the traces that the query has read. Otherwise as sql_groups(). */
bool sql_owners(const struct sql_scope *s, const struct sql_groups *q, const struct owners *read,
                struct buf *out);

#endif /* NODE_TELEMETRY_CLICKHOUSE_SQL_OWNERS_H_ */

/* Compiles the conditions that tell the table's rows apart: the items of a view, and the rows whose
 * trace a node must assemble. They follow ../query/join_index.c. Does no I/O. */
#ifndef NODE_TELEMETRY_CLICKHOUSE_SQL_ITEMS_H_
#define NODE_TELEMETRY_CLICKHOUSE_SQL_ITEMS_H_

#include "node/telemetry/clickhouse/sql_operand.h"

/* Writes " WHERE " and the conditions of the scope, other than its view. */
void sql_items_where(const struct sql_scope *s, struct buf *out);
/* Each of these writes one condition. */
void sql_items_whole(const struct sql_scope *s, struct buf *out);
void sql_items_tangled(const struct sql_scope *s, struct buf *out);
void sql_items_pending(const struct sql_scope *s, struct buf *out); /* Its trace is not settled. */

#endif /* NODE_TELEMETRY_CLICKHOUSE_SQL_ITEMS_H_ */

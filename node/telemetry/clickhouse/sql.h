/* The statements that ClickHouse is sent. Columns are the members of row.def. Every byte of a text
 * is written as \xHH, so that no value can end its literal. Pure functions. */
#ifndef NODE_TELEMETRY_CLICKHOUSE_SQL_H_
#define NODE_TELEMETRY_CLICKHOUSE_SQL_H_

#include "node/telemetry/store/query.h"
#include "node/telemetry/store/retention.h"

void sql_create(struct buf *out);
void sql_extend(struct buf *out); /* The columns that an earlier version's table lacks. */
void sql_insert(struct buf *out); /* What rowbinary_write() writes follows it. */
/* Rows that are there expire as they would if they were written now. */
void sql_retain(const struct retention *rules, uint64_t keep_ms, struct buf *out);
void sql_list(const struct query *q, struct buf *out); /* For rowbinary_list(). */
void sql_sums(const struct query *q, struct buf *out); /* For rowbinary_sums(). */

/* How long rows under @rule, which may be NULL, or their @content stay. */
uint64_t sql_keep_s(const struct retention_rule *rule, uint64_t keep_ms, bool content);

#endif /* NODE_TELEMETRY_CLICKHOUSE_SQL_H_ */

/* Compiles the filter of a statement to SQL. The node that runs a query applies the whole filter
 * again to what it has assembled. So a term that SQL cannot express exactly is compiled to a
 * condition that lets more rows pass, and never fewer. Does no I/O. */
#ifndef NODE_TELEMETRY_CLICKHOUSE_SQL_FILTER_H_
#define NODE_TELEMETRY_CLICKHOUSE_SQL_FILTER_H_

#include "node/telemetry/clickhouse/sql_operand.h"

void sql_filter_term(const struct sql_scope *s, const struct predicate *p, struct buf *out);
bool sql_filter_is_exact(const struct sql_scope *s, const struct predicate *p);
/* Write " AND " and the statement's period, and the same for its terms. Of those on sessions and
 * users, only the driver applies to a trace. */
void sql_filter_period(const struct statement *s, struct buf *out);
void sql_filter_terms(const struct sql_scope *s, struct buf *out);

#endif /* NODE_TELEMETRY_CLICKHOUSE_SQL_FILTER_H_ */

/* readable_contains() as a regular expression for ClickHouse. Does no I/O. */
#ifndef NODE_TELEMETRY_CLICKHOUSE_SQL_READABLE_H_
#define NODE_TELEMETRY_CLICKHOUSE_SQL_READABLE_H_

#include "base/buf.h"
#include "node/telemetry/store/readable.h"

/* Whether @needle is valid UTF-8, and short enough for a pattern. */
bool sql_readable_takes(struct slice needle);
/* Writes the pattern for match(), as a string literal. */
void sql_readable(struct slice needle, enum readable_case how, struct buf *out);

#endif /* NODE_TELEMETRY_CLICKHOUSE_SQL_READABLE_H_ */

/* Rows in ClickHouse's format RowBinary: column after column, a number little-endian, a text with
 * its length (LEB128) before it. Pure functions. */
#ifndef NODE_TELEMETRY_CLICKHOUSE_ROWBINARY_H_
#define NODE_TELEMETRY_CLICKHOUSE_ROWBINARY_H_

#include "node/telemetry/store/query.h"
#include "node/telemetry/store/retention.h"

/* Of @rows all but those that last, which stay on the nodes. How many. */
size_t rowbinary_write(struct slice rows, const struct retention *rules, uint64_t keep_ms,
                       struct buf *out);
/* ClickHouse's answer as a node's. @cut: we did not read it to its end. Q_EPROTO. */
int rowbinary_list(struct slice body, bool cut, const struct query *q, struct buf *out);
int rowbinary_sums(struct slice body, bool cut, const struct query *q, struct buf *out);

#endif /* NODE_TELEMETRY_CLICKHOUSE_ROWBINARY_H_ */

/* Encodes and decodes ClickHouse's RowBinary format: the columns in order, numbers little-endian,
 * and strings prefixed with a LEB128 length. Does no I/O. */
#ifndef NODE_TELEMETRY_CLICKHOUSE_ROWBINARY_H_
#define NODE_TELEMETRY_CLICKHOUSE_ROWBINARY_H_

#include "node/telemetry/store/query.h"
#include "node/telemetry/store/retention.h"

/* Encodes the joined ones of @rows, or else all others but the permanent ones, which stay on the
 * nodes. Returns the number written. */
size_t rowbinary_write(struct slice rows, bool joined, const struct retention *rules,
                       uint64_t keep_ms, struct buf *out);
/* Converts ClickHouse's response to the format of a node's result. @truncated means that it
 * was not read to the end. Returns Q_EPROTO if it is malformed. */
int rowbinary_list(struct slice body, bool truncated, const struct query *q, struct buf *out);
/* Consumes the fields in @tags, if they are complete. */
bool rowbinary_next(struct slice *body, row_tags tags, struct row *r);

#endif /* NODE_TELEMETRY_CLICKHOUSE_ROWBINARY_H_ */

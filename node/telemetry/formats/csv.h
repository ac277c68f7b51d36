/* Reads and writes CSV (RFC 4180), one field at a time. Does no I/O. */
#ifndef NODE_TELEMETRY_FORMATS_CSV_H_
#define NODE_TELEMETRY_FORMATS_CSV_H_

#include <stdbool.h>

#include "base/buf.h"
#include "base/err.h"

/* Replaces the contents of @out with the next field. *@ret_last is set at the end of a row. Returns
 * Q_ENOTFOUND at the end of the table, or Q_EPROTO for an unclosed quote or text after a closing
 * one. */
int csv_next(struct slice *rest, struct buf *out, bool *ret_last);
void csv_write(struct buf *out, struct slice field, bool last);

#endif /* NODE_TELEMETRY_FORMATS_CSV_H_ */

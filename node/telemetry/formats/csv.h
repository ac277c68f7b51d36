/* A table as text (RFC 4180), field by field; quotes may hold anything. Pure. */
#ifndef NODE_TELEMETRY_FORMATS_CSV_H_
#define NODE_TELEMETRY_FORMATS_CSV_H_

#include <stdbool.h>

#include "base/buf.h"
#include "base/err.h"

/* The next field into @out, which is emptied. *@ret_last: of its row. Q_ENOTFOUND: the table is
 * over; Q_EPROTO: a quote is never closed, or something stands behind it. */
int csv_next(struct slice *rest, struct buf *out, bool *ret_last);
void csv_write(struct buf *out, struct slice field, bool last);

#endif /* NODE_TELEMETRY_FORMATS_CSV_H_ */

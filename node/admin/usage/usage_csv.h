/* Writes rows of a usage report as CSV for spreadsheets (RFC 4180). */
#ifndef NODE_ADMIN_USAGE_USAGE_CSV_H_
#define NODE_ADMIN_USAGE_USAGE_CSV_H_

#include "base/buf.h"

/* Appends one line: the names or else the values of @row, which is a flat JSON object. */
void usage_csv_line(struct slice row, bool names, struct buf *out);

#endif /* NODE_ADMIN_USAGE_USAGE_CSV_H_ */

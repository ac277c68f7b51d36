/* Reads and writes CSV (RFC 4180), one field at a time. csv_reader.h reads whole files. Does no
 * I/O. */
#ifndef BASE_TEXT_CSV_H_
#define BASE_TEXT_CSV_H_

#include "base/json.h"

#define CSV_BOM "\xEF\xBB\xBF" /* Without it, Excel does not read a file as UTF-8. */

/* Replaces the contents of @out with the next field. *@ret_last is set at the end of a row. Returns
 * Q_ENOTFOUND at the end of the table, or Q_EPROTO for an unclosed quote or text after a closing
 * one. With a newline as the @separator, each row is one field. */
[[nodiscard]] int csv_next_by(struct slice *rest, char separator, struct buf *out, bool *ret_last);
/* Returns a field without the apostrophe that csv_add_text() may have added. */
struct slice csv_unguard(struct slice field);

enum csv_style {
    CSV_STANDARD, /* Quotes only where they are needed, and CRLF after a row. */
    CSV_QUOTED,   /* Quotes around every field, and LF after a row. */
};

/* Appends a field, and then a comma or, if it is the @last, the end of the row. A spreadsheet would
 * run a text that starts like a formula, so such a text gets an apostrophe before it. */
void csv_add_text(struct buf *out, enum csv_style style, struct slice text, bool last);
/* The same without the apostrophe, for a value that is not a text, such as the number -1. */
void csv_add_value(struct buf *out, enum csv_style style, struct slice value, bool last);
/* Appends a string as a text, null or NULL as an empty field, and other values as JSON. */
void csv_add_json(struct buf *out, enum csv_style style, yyjson_val *v, bool last);
/* The same in CSV_STANDARD for a report. Its amounts are strings, and may be negative. */
void csv_add_figure(struct buf *out, yyjson_val *v, bool last);

#endif /* BASE_TEXT_CSV_H_ */

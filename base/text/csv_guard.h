/* Keeps formulas out of a CSV file that a spreadsheet splits at semicolons or tabs. Our quotes are
 * then in the middle of its cells and protect nothing, so a cell starts at each such separator or
 * line break within a text. A sign that follows one gets an invisible word joiner before it. An
 * apostrophe would show in the middle of the text everywhere else. Does no I/O. */
#ifndef BASE_TEXT_CSV_GUARD_H_
#define BASE_TEXT_CSV_GUARD_H_

#include "base/arena.h"
#include "base/buf.h"

#define CSV_GUARD "\xE2\x81\xA0"

struct csv_guard { /* It starts as zero. */
    bool is_quoted, may_start_cell;
};

/* Appends the next @piece of a file in CSV_STANDARD. Guarding a file twice changes nothing more. */
void csv_guard_add(struct csv_guard *g, struct slice piece, struct buf *out);
/* Returns a @field that has been read, without its guards. */
struct slice csv_guard_remove(struct slice field, struct arena *a);

#endif /* BASE_TEXT_CSV_GUARD_H_ */

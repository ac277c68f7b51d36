/* The reader of every CSV file that is imported. It takes a table piece by piece, as a program
 * wrote it or a spreadsheet saved it: any encoding of text_decoder.h, any usual separator and line
 * ending, titles above the header, and empty rows. Does no I/O. Thread: any. */
#ifndef BASE_TEXT_CSV_READER_H_
#define BASE_TEXT_CSV_READER_H_

#include "base/text/text_decoder.h"

#define CSV_READER_COLUMNS_MAX 512

struct csv_row {
    struct slice cells[CSV_READER_COLUMNS_MAX]; /* Further ones are only counted. */
    bool is_quoted[CSV_READER_COLUMNS_MAX];
    size_t width;      /* With the empty cells at its end, */
    size_t n_filled;   /* and without them. */
    struct slice text; /* All of it, with its line ending. */
    size_t line;
    bool is_header;
};

struct csv_reader {
    /* The caller sets these, and zeroes the others. A heading is a name that the header may have,
     * and that tells it from a title. */
    bool (*is_heading)(void *arg, struct slice name);
    bool needs_heading; /* Otherwise the header can also be known by its shape. */
    int (*on_row)(void *arg, const struct csv_row *row, struct errmsg *err);
    void *arg;
    size_t row_bytes_max; /* The header is among as many bytes too. */

    char separator;  /* 0 until the header is found, and a newline for a single column. */
    size_t n_titles; /* The rows above the header that are not empty. */
    size_t line;
    bool has_header;
    struct text_decoder decoder;
    struct buf text, field, fields;
    struct csv_row *row;
};

void csv_reader_init(struct csv_reader *r);
void csv_reader_deinit(struct csv_reader *r);
/* Calls on_row() for the header, and then for each row that is complete and not empty. Returns its
 * error, Q_EPROTO with a sentence that names the line, or Q_ENOTFOUND if a heading is needed and
 * missing. The rows do not depend on how the file is cut into pieces. */
int csv_reader_feed(struct csv_reader *r, struct slice bytes, bool is_last, struct errmsg *err);

#endif /* BASE_TEXT_CSV_READER_H_ */

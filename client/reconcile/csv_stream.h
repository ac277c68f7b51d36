/* Reads the columns of a CSV file by their names, with base/text/csv_reader.h. Does no I/O. */
#ifndef CLIENT_RECONCILE_CSV_STREAM_H_
#define CLIENT_RECONCILE_CSV_STREAM_H_

#include "base/text/csv_reader.h"

#define CSV_STREAM_WANTED_MAX 32

struct csv_stream_row {
    struct slice cells[CSV_STREAM_WANTED_MAX]; /* Trimmed. "" where the file lacks a column. */
    struct slice text;                         /* The whole row. */
    size_t line;
};

struct csv_stream {
    /* The caller sets these. The header is the row that has the first of the @names, which are
     * compared without case or punctuation. */
    const char *const *names;
    size_t n_names, n_required; /* The first @n_required must exist. */
    bool keeps_quoted_spaces;
    int (*on_row)(void *arg, const struct csv_stream_row *row, struct errmsg *err);
    void (*on_other_column)(void *arg, struct slice name); /* It may be NULL. */
    void *arg;

    struct csv_reader reader;
    size_t n_rows, width;
    uint8_t uses[CSV_READER_COLUMNS_MAX]; /* For each column, 1 + the index of its name, or 0. */
    bool has[CSV_STREAM_WANTED_MAX];      /* Whether the header has each name. */
    bool has_short_rows;
};

/* Whether @cell is @name, apart from case and punctuation. */
bool csv_stream_spells(struct slice cell, const char *name);
/* Call it after setting the first members and zeroing the others. */
void csv_stream_init(struct csv_stream *s);
void csv_stream_deinit(struct csv_stream *s);
/* Calls on_row() for each row that @bytes complete, except empty ones and repeated headers. Returns
 * its error, or Q_EPROTO. The sentence names the line. */
int csv_stream_feed(struct csv_stream *s, struct slice bytes, struct errmsg *err);
/* Reads the last rows. */
int csv_stream_end(struct csv_stream *s, struct errmsg *err);

#endif /* CLIENT_RECONCILE_CSV_STREAM_H_ */

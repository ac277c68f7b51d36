#include "client/reconcile/csv_stream.h"

#include <ctype.h>

#include "base/check.h"

#define CSV_STREAM_PIECE_BYTES (64u << 10)
#define CSV_STREAM_ROW_BYTES   (1u << 20)

bool csv_stream_spells(struct slice cell, const char *name)
{
    for (size_t i = 0; i < cell.n; i++) {
        if (!isalnum((uint8_t)cell.p[i])) {
            continue;
        }
        name += *name == '_';
        if (*name == 0 || tolower((uint8_t)cell.p[i]) != tolower((uint8_t)*name++)) {
            return false;
        }
    }
    return *name == 0;
}

static bool csv_stream_is_heading(void *arg, struct slice name)
{
    return csv_stream_spells(name, ((struct csv_stream *)arg)->names[0]);
}

/* Files that were joined have a header each, and their columns may differ. */
static bool csv_stream_repeats_header(const struct csv_stream *s, const struct csv_row *row)
{
    for (size_t name = 0; name < s->n_required; name++) {
        size_t i = 0;

        while (i < row->n_filled && i < CSV_READER_COLUMNS_MAX &&
               !csv_stream_spells(row->cells[i], s->names[name])) {
            i++;
        }
        if (i == row->n_filled || i == CSV_READER_COLUMNS_MAX) {
            return false;
        }
    }
    return true;
}

static int csv_stream_header(struct csv_stream *s, const struct csv_row *row, struct errmsg *err)
{
    unsigned counts[CSV_STREAM_WANTED_MAX] = {0};

    s->width = row->width < CSV_READER_COLUMNS_MAX ? row->width : CSV_READER_COLUMNS_MAX;
    for (size_t column = 0; column < s->width; column++) {
        const struct slice name = slice_trim(row->cells[column]);

        s->uses[column] = 0;
        for (size_t i = 0; i < s->n_names; i++) {
            if (csv_stream_spells(name, s->names[i])) {
                s->uses[column] = (uint8_t)(i + 1);
                counts[i]++;
            }
        }
        if (s->uses[column] == 0 && name.n > 0 && s->on_other_column != NULL) {
            s->on_other_column(s->arg, name);
        }
    }
    for (size_t i = 0; i < s->n_names; i++) {
        if (counts[i] > 1 || (counts[i] == 0 && i < s->n_required)) {
            errmsg_set(err, "the header has %s column %s", counts[i] > 1 ? "more than one" : "no",
                       s->names[i]);
            return Q_EPROTO;
        }
        s->has[i] = counts[i] > 0;
    }
    return 0;
}

static int csv_stream_values(struct csv_stream *s, const struct csv_row *row, struct errmsg *err)
{
    struct csv_stream_row named = {.text = slice_trim(row->text), .line = row->line};
    const bool is_short = row->width > 1 && row->width < s->width;

    if (row->n_filled > s->width) {
        errmsg_set(err, "the row has %zu values, but the header has %zu columns", row->n_filled,
                   s->width);
        return Q_EPROTO;
    }
    if (is_short && !s->has_short_rows && !slice_ends(row->text, SLICE("\n")) &&
        !slice_ends(row->text, SLICE("\r"))) {
        errmsg_set(err, "the file ends within a row, so it is incomplete");
        return Q_EPROTO;
    }
    s->has_short_rows = s->has_short_rows || is_short;
    for (size_t i = 0; i < s->n_names; i++) {
        named.cells[i] = SLICE("");
    }
    for (size_t i = 0; i < row->n_filled; i++) {
        if (s->uses[i] > 0 && slice_trim(row->cells[i]).n > 0) {
            named.cells[s->uses[i] - 1] = s->keeps_quoted_spaces && row->is_quoted[i]
                                              ? row->cells[i]
                                              : slice_trim(row->cells[i]);
        }
    }
    s->n_rows++;
    return s->on_row(s->arg, &named, err);
}

static int csv_stream_on_row(void *arg, const struct csv_row *row, struct errmsg *err)
{
    struct csv_stream *s = arg;
    const int rv = row->is_header || csv_stream_repeats_header(s, row)
                       ? csv_stream_header(s, row, err)
                       : csv_stream_values(s, row, err);

    if (rv != 0) {
        errmsg_wrap(err, "line %zu", row->line);
    }
    return rv;
}

void csv_stream_init(struct csv_stream *s)
{
    ASSERT(s->n_required > 0 && s->n_names <= CSV_STREAM_WANTED_MAX);
    s->reader = (struct csv_reader){.is_heading = csv_stream_is_heading,
                                    .needs_heading = true,
                                    .on_row = csv_stream_on_row,
                                    .arg = s,
                                    .row_bytes_max = CSV_STREAM_ROW_BYTES};
    csv_reader_init(&s->reader);
}

void csv_stream_deinit(struct csv_stream *s)
{
    csv_reader_deinit(&s->reader);
}

static int csv_stream_piece(struct csv_stream *s, struct slice piece, bool is_last,
                            struct errmsg *err)
{
    const int rv = csv_reader_feed(&s->reader, piece, is_last, err);

    if (rv == Q_ENOTFOUND && !s->reader.has_header) {
        errmsg_set(err, "there is no header with the column %s", s->names[0]);
        return Q_EPROTO;
    }
    return rv;
}

int csv_stream_feed(struct csv_stream *s, struct slice bytes, struct errmsg *err)
{
    int rv = 0;

    while (rv == 0 && bytes.n > 0) {
        const size_t n = bytes.n < CSV_STREAM_PIECE_BYTES ? bytes.n : CSV_STREAM_PIECE_BYTES;

        rv = csv_stream_piece(s, slice_of(bytes.p, n), false, err);
        bytes = slice_of(bytes.p + n, bytes.n - n);
    }
    return rv;
}

int csv_stream_end(struct csv_stream *s, struct errmsg *err)
{
    return csv_stream_piece(s, SLICE(""), true, err);
}

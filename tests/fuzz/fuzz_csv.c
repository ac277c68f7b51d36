/* The CSV reader, and the file of credit entries. Rows must not depend on how a file is cut into
 * pieces, and whatever is accepted as an entry must be one that the admin API takes.
 *
 * Input: any file. */
#include "base/check.h"
#include "base/text/csv_guard.h"
#include "base/text/csv_reader.h"
#include "client/reconcile/credit_file.h"

#define ROW_BYTES_MAX 512 /* Small, so that inputs reach it. */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static bool is_heading(void *arg, struct slice name)
{
    (void)arg;
    return slice_ieq(name, SLICE("type"));
}

static int hash_row(void *arg, const struct csv_row *row, struct errmsg *err)
{
    uint64_t *hash = arg;

    (void)err;
    ASSERT(row->n_filled > 0 && row->n_filled <= row->width && row->text.n <= ROW_BYTES_MAX);
    for (size_t i = 0; i < row->width && i < CSV_READER_COLUMNS_MAX; i++) {
        *hash = slice_hash(row->cells[i], *hash + row->line);
    }
    return 0;
}

/* Returns a hash of the rows, or 0 if the file is refused. */
static uint64_t read_in_pieces(struct slice file, size_t piece, bool needs_heading)
{
    uint64_t hash = 1;
    struct csv_reader r = {.is_heading = is_heading,
                           .needs_heading = needs_heading,
                           .on_row = hash_row,
                           .arg = &hash,
                           .row_bytes_max = ROW_BYTES_MAX};
    struct errmsg err = {{0}};
    int rv = 0;

    csv_reader_init(&r);
    for (size_t at = 0; rv == 0 && at < file.n; at += piece) {
        rv = csv_reader_feed(&r, slice_of(file.p + at, file.n - at < piece ? file.n - at : piece),
                             false, &err);
    }
    rv = rv != 0 ? rv : csv_reader_feed(&r, SLICE(""), true, &err);
    ASSERT(rv == 0 || err.text[0] != 0);
    csv_reader_deinit(&r);
    return rv == 0 ? hash : 0;
}

static void read_entries(struct slice file)
{
    struct credit_file f = {.marks = 3, .orders = 7, .latest_ms = 1800000000000};
    struct errmsg err = {{0}};
    const int rv = credit_file_read(&f, file, &err);

    ASSERT(rv == 0 || err.text[0] != 0);
    for (size_t i = 0; rv == 0 && i < f.n; i++) {
        const struct credit_row *row = &f.rows[i];
        i128 pusd = 0;

        ASSERT(row->budget.n > 0 && row->at_ms >= 0 && row->at_ms <= f.latest_ms);
        ASSERT((row->at_ms > 0) == (row->date.n > 0));
        ASSERT(slice_eq(row->amount, SLICE("all"))
                   ? strcmp(row->type, "refund") == 0
                   : amount_parse(row->amount, 12, &pusd) == 0 && pusd > 0);
    }
    credit_file_deinit(&f);
}

static void guard_and_restore(struct slice file)
{
    struct buf guarded;
    struct arena a;

    arena_init(&a, NULL);
    buf_init(&guarded, 4 * file.n + 1);
    csv_guard_add(&(struct csv_guard){0}, file, &guarded);
    ASSERT(slice_eq(csv_guard_remove(buf_slice(&guarded), &a), csv_guard_remove(file, &a)));
    buf_deinit(&guarded);
    arena_deinit(&a);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    const struct slice file = slice_of((const char *)data, n);

    ASSERT(read_in_pieces(file, n + 1, n % 2) == read_in_pieces(file, 1 + n % 7, n % 2));
    read_entries(file);
    guard_and_restore(file);
    return 0;
}

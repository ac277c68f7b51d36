#include "node/telemetry/formats/upload.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/text/csv.h"
#include "base/text/csv_guard.h"
#include "base/text/csv_reader.h"
#include "base/text/split.h"

#define UPLOAD_FIRST_LINE "line 1, " /* How the JSON parser's errors start. */

struct upload_reader {
    struct upload *table;
    struct arena *arena;
    struct errmsg *err;
    struct upload_record **end;
    struct upload_cell cells[UPLOAD_COLUMNS_MAX]; /* Of the next record. */
    size_t n_cells;
    struct buf json;
    struct csv_reader csv;
    size_t n_named;    /* The columns up to the last that has a name. */
    size_t short_line; /* The first with fewer values than that. */
    bool is_padded; /* The header has spaces around its names, so those around values are layout. */
};

static void upload_warn(struct upload_reader *r, const char *text)
{
    ASSERT(r->table->n_warnings < UPLOAD_WARNINGS_MAX);
    r->table->warnings[r->table->n_warnings++] = text;
}

static int upload_end_record(struct upload_reader *r, size_t place)
{
    struct upload_record *record;

    if (r->table->n == UPLOAD_RECORDS_MAX) {
        errmsg_set(r->err, "The file has more than %d items.", UPLOAD_RECORDS_MAX);
        return Q_EINVAL;
    }
    record = arena_zalloc(r->arena, sizeof *record);
    record->cells =
        arena_dup(r->arena, r->cells, (r->n_cells + (r->n_cells == 0)) * sizeof *r->cells);
    record->n = r->n_cells;
    record->place = place;
    *r->end = record;
    r->end = &record->next;
    r->table->n++;
    r->n_cells = 0;
    return 0;
}

/* Returns the column's index, or the number of columns if there is none of that name. */
static size_t upload_find(const struct upload *t, struct slice name)
{
    size_t i = 0;

    while (i < t->n_columns && !slice_eq(t->columns[i], name)) {
        i++;
    }
    return i;
}

/* --- encodings --- */

static int upload_decode(struct upload_reader *r, const struct buf *file, struct slice *ret)
{
    struct text_decoder d;
    struct buf plain;
    int rv;

    text_decoder_init(&d);
    buf_init(&plain, 3 * file->n + 1);
    rv = text_decoder_feed(&d, buf_slice(file), true, &plain, r->err);
    text_decoder_deinit(&d);
    *ret = plain.n > 0 ? arena_slice(r->arena, buf_slice(&plain)) : SLICE("");
    buf_deinit(&plain);
    if (slice_starts(*ret, SLICE(CSV_BOM))) {
        *ret = slice_of(ret->p + strlen(CSV_BOM), ret->n - strlen(CSV_BOM));
    }
    if (rv != 0) {
        errmsg_wrap(r->err, "The file cannot be read");
        return Q_EINVAL;
    }
    return 0;
}

/* --- JSON --- */

static int upload_add_member(struct upload_reader *r, struct slice name, yyjson_val *v)
{
    struct upload *t = r->table;
    const size_t column = upload_find(t, name);
    size_t n;
    char *json;

    if (column == UPLOAD_COLUMNS_MAX) {
        errmsg_set(r->err, "The items have more than %d different fields.", UPLOAD_COLUMNS_MAX);
        return Q_EINVAL;
    }
    if (column == t->n_columns) {
        t->columns[t->n_columns++] = arena_slice(r->arena, name);
    }
    if (!yyjson_is_null(v)) {
        json = yyjson_val_write(v, 0, &n);
        ASSERT(json != NULL);
        r->cells[r->n_cells++] =
            (struct upload_cell){column, arena_slice(r->arena, slice_of(json, n))};
        free(json);
    }
    return 0;
}

/* A value that is not an object is an input by itself. */
static int upload_add_value(struct upload_reader *r, yyjson_val *v, size_t place)
{
    int rv = yyjson_is_obj(v) ? 0 : upload_add_member(r, SLICE("input"), v);
    yyjson_val *key, *member;
    size_t i, n;

    if (yyjson_is_obj(v)) {
        yyjson_obj_foreach(v, i, n, key, member)
        {
            rv = rv == 0 ? upload_add_member(r, json_slice(key), member) : rv;
        }
    }
    return rv == 0 ? upload_end_record(r, place) : rv;
}

/* Returns the array of records that @root is or wraps, or NULL if it is one record. */
static yyjson_val *upload_list(const struct upload *t, yyjson_val *root)
{
    yyjson_val *key, *member, *list = NULL;
    size_t i, n;

    if (yyjson_is_arr(root)) {
        return root;
    }
    yyjson_obj_foreach(root, i, n, key, member)
    {
        if (t->is_heading(t->arg, json_slice(key))) {
            return NULL;
        }
        if (yyjson_is_arr(member) &&
            (yyjson_equals_str(key, "items") || yyjson_equals_str(key, "data") ||
             yyjson_equals_str(key, "examples"))) {
            list = member;
        }
    }
    return list;
}

static int upload_read_lines(struct upload_reader *r, struct slice rest, const char *whole_fault)
{
    const char end = slice_find(rest, '\n') < rest.n ? '\n' : '\r';
    int rv = 0;

    for (size_t line = 1; rv == 0 && rest.n > 0; line++) {
        struct slice text = slice_trim(split_next(&rest, end));
        struct errmsg why = {{0}};
        yyjson_doc *doc;

        if (slice_starts(text, SLICE(CSV_BOM))) { /* Files that were joined keep their marks. */
            text = slice_of(text.p + strlen(CSV_BOM), text.n - strlen(CSV_BOM));
        }
        if (text.n == 0) {
            continue;
        }
        if (json_parse_raw_numbers(text, &doc, &why) == 0) {
            rv = upload_add_value(r, yyjson_doc_get_root(doc), line);
            yyjson_doc_free(doc);
        } else if (r->table->n == 0) {
            errmsg_set(r->err, "The file is neither JSON nor JSON Lines: %s", whole_fault);
            rv = Q_EINVAL;
        } else {
            const bool has_place = slice_starts(slice_str(why.text), SLICE(UPLOAD_FIRST_LINE));

            errmsg_set(r->err, "Line %zu is not one JSON value: %s", line,
                       why.text + (has_place ? strlen(UPLOAD_FIRST_LINE) : 0));
            rv = Q_EINVAL;
        }
    }
    return rv;
}

static int upload_read_json(struct upload_reader *r, struct slice text)
{
    struct errmsg why = {{0}};
    yyjson_val *list, *one;
    yyjson_doc *doc;
    size_t i, n;
    int rv = 0;

    if (json_parse_raw_numbers(text, &doc, &why) != 0) {
        return upload_read_lines(r, text, why.text);
    }
    r->table->unit = "Item";
    list = upload_list(r->table, yyjson_doc_get_root(doc));
    if (list == NULL) {
        rv = upload_add_value(r, yyjson_doc_get_root(doc), 1);
    }
    yyjson_arr_foreach(list, i, n, one)
    {
        rv = rv == 0 ? upload_add_value(r, one, i + 1) : rv;
    }
    yyjson_doc_free(doc);
    return rv;
}

/* --- CSV --- */

/* Columns without a name, such as the index that pandas writes, get their number as one. */
static int upload_read_header(struct upload_reader *r, const struct csv_row *row)
{
    struct upload *t = r->table;

    if (row->n_filled > UPLOAD_COLUMNS_MAX) {
        errmsg_set(r->err, "The file has more than %d columns.", UPLOAD_COLUMNS_MAX);
        return Q_EINVAL;
    }
    if (r->csv.n_titles > 0) {
        upload_warn(r, arena_printf(r->arena,
                                    "The header is on line %zu. The lines above it were "
                                    "left out.",
                                    row->line));
    }
    r->n_named = row->n_filled;
    for (size_t i = 0; i < row->width && i < UPLOAD_COLUMNS_MAX; i++) {
        struct slice name = slice_trim(row->cells[i]);

        r->is_padded |= name.n < row->cells[i].n;
        if (name.n == 0) {
            name = slice_str(arena_printf(r->arena, "column %zu", i + 1));
        }
        if (upload_find(t, name) < t->n_columns) {
            errmsg_set(r->err, "Line %zu: two columns are named \"%.*s\". Rename one.", row->line,
                       SLICE_FMT(name));
            return Q_EINVAL;
        }
        t->columns[t->n_columns++] = arena_slice(r->arena, name);
    }
    return 0;
}

/* An object or an array is JSON, and anything else is text, so that 007 keeps its zeros. */
static struct slice upload_cell_json(struct upload_reader *r, struct slice text)
{
    yyjson_doc *doc;
    struct jsonw w;

    text = csv_guard_remove(text, r->arena);
    if (text.n > 0 && (text.p[0] == '{' || text.p[0] == '[') &&
        json_parse_raw_numbers(text, &doc, NULL) == 0) {
        size_t n;
        char *json = yyjson_write(doc, 0, &n);

        ASSERT(json != NULL);
        text = arena_slice(r->arena, slice_of(json, n));
        free(json);
        yyjson_doc_free(doc);
        return text;
    }
    buf_clear(&r->json);
    jsonw_init(&w, &r->json);
    jsonw_slice(&w, csv_unguard(text));
    return arena_slice(r->arena, buf_slice(&r->json));
}

/* Skips a row that repeats the header. */
static int upload_on_row(void *arg, const struct csv_row *row, struct errmsg *err)
{
    struct upload_reader *r = arg;
    const struct upload *t = r->table;
    size_t n_headings = 0;

    if (row->is_header) {
        return upload_read_header(r, row);
    }
    if (row->n_filled > t->n_columns) {
        errmsg_set(err,
                   "Line %zu has more values than the header has columns. Put a value that "
                   "contains '%c' in quotes.",
                   row->line, r->csv.separator);
        return Q_EINVAL;
    }
    for (size_t i = 0; i < row->n_filled; i++) {
        const struct slice bare = slice_trim(row->cells[i]);

        if (bare.n > 0) {
            n_headings += slice_eq(bare, t->columns[i]);
            r->cells[r->n_cells++] = (struct upload_cell){
                i, upload_cell_json(r, r->is_padded && !row->is_quoted[i] ? bare : row->cells[i])};
        }
    }
    if (n_headings > 1 && n_headings == r->n_cells) {
        r->n_cells = 0;
        return 0;
    }
    if (r->short_line == 0 && row->width < r->n_named) {
        r->short_line = row->line;
    }
    return upload_end_record(r, row->line);
}

static bool upload_is_heading(void *arg, struct slice name)
{
    const struct upload *t = ((struct upload_reader *)arg)->table;

    return t->is_heading(t->arg, name);
}

static int upload_read_csv(struct upload_reader *r, struct slice text)
{
    size_t n_used;
    int rv;

    r->csv = (struct csv_reader){.is_heading = upload_is_heading,
                                 .on_row = upload_on_row,
                                 .arg = r,
                                 .row_bytes_max = text.n};
    csv_reader_init(&r->csv);
    rv = csv_reader_feed(&r->csv, text, true, r->err);
    csv_reader_deinit(&r->csv);
    if (rv == Q_EPROTO) { /* The reader's messages are not sentences. */
        const struct errmsg why = *r->err;

        errmsg_set(r->err, "%c%s.", toupper((uint8_t)why.text[0]), why.text + 1);
        return Q_EINVAL;
    }
    n_used = r->n_named;
    for (const struct upload_record *each = r->table->first; each != NULL; each = each->next) {
        const size_t end = each->cells[each->n - 1].column + 1;

        n_used = end > n_used ? end : n_used;
        if (each->next == NULL && slice_ieq(each->cells[0].json, SLICE("\"total\""))) {
            upload_warn(r, "The last row looks like a total. It was read as an item.");
        }
    }
    r->table->n_columns = n_used;
    if (r->short_line > 0) {
        upload_warn(r, arena_printf(r->arena,
                                    "Line %zu has fewer values than the header has "
                                    "columns. It was read as an item.",
                                    r->short_line));
    }
    return rv;
}

/* A table that was copied from a chat stands between two lines of backticks. */
static struct slice upload_unfence(struct slice text)
{
    const struct slice fence = SLICE("```"), block = slice_trim(text);
    const size_t start = slice_find(block, '\n');

    if (!slice_starts(block, fence) || !slice_ends(block, fence) || start + fence.n >= block.n) {
        return text;
    }
    return slice_of(block.p + start, block.n - start - fence.n);
}

int upload_read(struct upload *t, struct buf *text, struct arena *a, struct errmsg *err)
{
    struct upload_reader r = {.table = t, .arena = a, .err = err, .end = &t->first};
    struct slice plain, start;
    int rv = upload_decode(&r, text, &plain);

    t->unit = "Line";
    plain = upload_unfence(plain);
    start = slice_trim(plain);
    buf_init(&r.json, 6 * plain.n + 16);
    if (rv == 0 && start.n > 0) {
        rv = start.p[0] == '{' || start.p[0] == '[' ? upload_read_json(&r, plain)
                                                    : upload_read_csv(&r, plain);
    }
    buf_deinit(&r.json);
    if (rv == 0 && t->n == 0) {
        errmsg_set(err, "The file has no items. A CSV file needs a header, and rows below it.");
        rv = Q_EINVAL;
    }
    return rv;
}

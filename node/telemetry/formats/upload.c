#include "node/telemetry/formats/upload.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/csv.h"
#include "base/split.h"
#include "base/textfile.h"

#define UPLOAD_ROWS_SAMPLED 20         /* The header is among these, not counting empty rows. */
#define UPLOAD_FIRST_LINE   "line 1, " /* How the JSON parser's errors start. */
#define UPLOAD_NO_SEPARATOR '\n'

struct upload_reader {
    struct upload *table;
    struct arena *arena;
    struct errmsg *err;
    struct upload_record **end;
    struct upload_cell cells[UPLOAD_COLUMNS_MAX]; /* Of the next record. */
    size_t n_cells;
    struct buf field, json;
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

/* Returns the size of the UTF-8 character at @p, or 0 if it is invalid. */
static size_t upload_character(const uint8_t *p, size_t left)
{
    static const uint32_t least[] = {0, 0, 0x80, 0x800, 0x10000};
    const size_t n = 2u + (p[0] >= 0xe0) + (p[0] >= 0xf0);
    uint32_t c = p[0] & (0xffu >> n);

    if (p[0] < 0x80) {
        return 1;
    }
    if (p[0] < 0xc0 || n > left) {
        return 0;
    }
    for (size_t i = 1; i < n; i++) {
        if ((p[i] & 0xc0) != 0x80) {
            return 0;
        }
        c = c << 6 | (p[i] & 0x3fu);
    }
    return c >= least[n] && c <= 0x10ffff && (c < 0xd800 || c > 0xdfff) ? n : 0;
}

static struct slice upload_from_windows_1252(struct slice text, struct arena *a)
{
    static const uint16_t from_0x80[32] = {
        0x20ac, 0xfffd, 0x201a, 0x0192, 0x201e, 0x2026, 0x2020, 0x2021, 0x02c6, 0x2030, 0x0160,
        0x2039, 0x0152, 0xfffd, 0x017d, 0xfffd, 0xfffd, 0x2018, 0x2019, 0x201c, 0x201d, 0x2022,
        0x2013, 0x2014, 0x02dc, 0x2122, 0x0161, 0x203a, 0x0153, 0xfffd, 0x017e, 0x0178};
    char *out = arena_alloc(a, 3 * text.n);
    size_t n = 0;

    for (size_t i = 0; i < text.n; i++) {
        const unsigned byte = (uint8_t)text.p[i];
        const unsigned c = byte >= 0x80 && byte < 0xa0 ? from_0x80[byte - 0x80] : byte;

        if (c >= 0x800) {
            out[n++] = (char)(0xe0 | c >> 12);
            out[n++] = (char)(0x80 | (c >> 6 & 0x3f));
        } else if (c >= 0x80) {
            out[n++] = (char)(0xc0 | c >> 6);
        }
        out[n++] = (char)(c < 0x80 ? c : 0x80 | (c & 0x3f));
    }
    return slice_of(out, n);
}

static int upload_decode(struct upload_reader *r, struct buf *file, struct slice *ret)
{
    size_t line = 1, bad_line = 0, n_wide = 0, n;

    textfile_mend(file);
    *ret = file->n > 0 ? buf_slice(file) : SLICE("");
    if (slice_find(*ret, 0) < ret->n) {
        errmsg_set(r->err,
                   "This is not a UTF-8 text file. In a spreadsheet, save it as CSV UTF-8.");
        return Q_EINVAL;
    }
    for (size_t at = 0; at<ret->n; at += n> 0 ? n : 1) {
        n = upload_character((const uint8_t *)ret->p + at, ret->n - at);
        n_wide += n > 1;
        line += ret->p[at] == '\n';
        bad_line = n == 0 && bad_line == 0 ? line : bad_line;
    }
    if (bad_line > 0 && n_wide > 0) {
        errmsg_set(r->err, "Line %zu is not valid UTF-8. Save the file as UTF-8.", bad_line);
        return Q_EINVAL;
    }
    if (bad_line > 0) {
        *ret = upload_from_windows_1252(*ret, r->arena);
        upload_warn(r, "The file is not UTF-8, so it was read as Windows-1252. If letters look "
                       "wrong, save it as UTF-8.");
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

struct upload_cursor {
    struct slice rest;
    char separator;
    size_t line;
    bool is_padded; /* The header has spaces around its names, so those around values are layout. */
};

/* Reads the next field into r->field. */
static int upload_next(struct upload_reader *r, struct upload_cursor *at, struct slice *ret,
                       bool *ret_last)
{
    size_t spaces = 0;
    bool is_quoted;
    int rv;

    while (spaces < at->rest.n && at->rest.p[spaces] == ' ') {
        spaces++;
    }
    is_quoted = spaces < at->rest.n && at->rest.p[spaces] == '"';
    if (is_quoted) {
        at->rest = slice_of(at->rest.p + spaces, at->rest.n - spaces);
    }
    rv = csv_next_by(&at->rest, at->separator, &r->field, ret_last);
    *ret = r->field.n > 0 ? buf_slice(&r->field) : SLICE("");
    for (size_t i = 0; i < ret->n; i++) {
        at->line += ret->p[i] == '\n';
    }
    at->line += rv == 0 && *ret_last;
    *ret = at->is_padded && !is_quoted ? slice_trim(*ret) : *ret;
    return rv;
}

struct upload_row {
    struct upload_cursor start;
    size_t width, n_filled;
    bool has_heading;
};

/* Describes the first rows that are not empty, and returns how many there are. */
static size_t upload_sample(struct upload_reader *r, struct upload_cursor at,
                            struct upload_row rows[UPLOAD_ROWS_SAMPLED])
{
    size_t n = 0;

    while (n < UPLOAD_ROWS_SAMPLED) {
        struct upload_row row = {.start = at};
        struct slice text;

        for (bool last = false; !last; row.width++) {
            if (upload_next(r, &at, &text, &last) != 0) {
                return n;
            }
            text = slice_trim(text);
            row.n_filled += text.n > 0;
            row.has_heading |= text.n > 0 && r->table->is_heading(r->table->arg, text);
        }
        rows[n] = row;
        n += row.n_filled > 0;
    }
    return n;
}

/* Returns how much the row @i looks like the header. Titles above it fill fewer cells. */
static size_t upload_rate(const struct upload_row *rows, size_t n, size_t i)
{
    size_t alike = 0;

    for (size_t k = 0; k < i; k++) {
        if (rows[k].n_filled > 1 && rows[k].n_filled >= rows[i].n_filled &&
            (rows[k].width == rows[i].width || !rows[i].has_heading)) {
            return 0;
        }
    }
    if (rows[i].has_heading) {
        return (2 * UPLOAD_ROWS_SAMPLED - i) * 2 + (rows[i].width > 1);
    }
    for (size_t k = i; k < n && rows[i].n_filled > 1; k++) {
        alike += rows[k].width == rows[i].width;
    }
    return 2 * alike > n ? alike : 0;
}

/* Finds the separator and the header. Without a better one, the file is a single column. */
static struct upload_cursor upload_find_header(struct upload_reader *r, struct slice text)
{
    struct slice separators = SLICE(",;\t|");
    struct upload_cursor start = {.rest = text, .line = 1}, best;
    struct upload_row rows[UPLOAD_ROWS_SAMPLED];
    size_t most = 0, n_titles = 0;

    if (text.n > 5 && slice_starts(text, SLICE("sep=")) && strchr("\r\n", text.p[5]) != NULL) {
        const size_t n = text.n > 6 && text.p[5] == '\r' && text.p[6] == '\n' ? 7 : 6;
        separators = slice_of(text.p + 4, 1);
        start = (struct upload_cursor){.rest = slice_of(text.p + n, text.n - n), .line = 2};
    }
    start.separator = UPLOAD_NO_SEPARATOR;
    best = upload_sample(r, start, rows) > 0 ? rows[0].start : start;
    for (size_t s = 0; s < separators.n; s++) {
        start.separator = separators.p[s];
        for (size_t i = 0, n = upload_sample(r, start, rows); i < n; i++) {
            const size_t rating = upload_rate(rows, n, i);
            if (rating > most) {
                most = rating;
                n_titles = i;
                best = rows[i].start;
                best.separator = rows[i].width > 1 ? start.separator : UPLOAD_NO_SEPARATOR;
            }
        }
    }
    if (n_titles > 0) {
        upload_warn(r, arena_printf(r->arena,
                                    "The header is on line %zu. The lines above it were "
                                    "left out.",
                                    best.line));
    }
    return best;
}

static int upload_refuse_quote(struct upload_reader *r, size_t line)
{
    errmsg_set(r->err,
               "Line %zu: a quoted value does not end at its closing quote. Within quotes, write a "
               "quote twice.",
               line);
    return Q_EINVAL;
}

/* Columns without a name, such as the index that pandas writes, get their number as one. */
static int upload_read_header(struct upload_reader *r, struct upload_cursor *at, size_t *ret_named)
{
    struct upload *t = r->table;
    const size_t line = at->line;
    bool is_padded = false;

    for (bool last = false; !last;) {
        struct slice text, name;

        if (upload_next(r, at, &text, &last) != 0) {
            return upload_refuse_quote(r, line);
        }
        name = slice_trim(text);
        is_padded |= name.n < text.n;
        if (name.n > 0) {
            *ret_named = t->n_columns + 1;
        } else if (t->n_columns == UPLOAD_COLUMNS_MAX) {
            continue;
        } else {
            name = slice_str(arena_printf(r->arena, "column %zu", t->n_columns + 1));
        }
        if (t->n_columns == UPLOAD_COLUMNS_MAX) {
            errmsg_set(r->err, "The file has more than %d columns.", UPLOAD_COLUMNS_MAX);
            return Q_EINVAL;
        }
        if (upload_find(t, name) < t->n_columns) {
            errmsg_set(r->err, "Line %zu: two columns are named \"%.*s\". Rename one.", line,
                       SLICE_FMT(name));
            return Q_EINVAL;
        }
        t->columns[t->n_columns++] = arena_slice(r->arena, name);
    }
    at->is_padded = is_padded;
    return 0;
}

/* An object or an array is JSON, and anything else is text, so that 007 keeps its zeros. */
static struct slice upload_cell_json(struct upload_reader *r, struct slice text)
{
    yyjson_doc *doc;
    struct jsonw w;

    if ((text.p[0] == '{' || text.p[0] == '[') && json_parse_raw_numbers(text, &doc, NULL) == 0) {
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

/* Skips a row that is empty or repeats the header. *@ret_width is 0 for those. */
static int upload_read_row(struct upload_reader *r, struct upload_cursor *at, size_t *ret_width)
{
    const struct upload *t = r->table;
    const size_t line = at->line;
    size_t width = 0, n_headings = 0;

    for (bool last = false; !last; width++) {
        struct slice text;

        if (upload_next(r, at, &text, &last) != 0) {
            return upload_refuse_quote(r, line);
        }
        if (slice_trim(text).n == 0) {
            continue;
        }
        if (width >= t->n_columns) {
            errmsg_set(r->err,
                       "Line %zu has more values than the header has columns. Put a value that "
                       "contains '%c' in quotes.",
                       line, at->separator);
            return Q_EINVAL;
        }
        n_headings += slice_eq(slice_trim(text), t->columns[width]);
        r->cells[r->n_cells++] = (struct upload_cell){width, upload_cell_json(r, text)};
    }
    if (r->n_cells == 0 || (n_headings > 1 && n_headings == r->n_cells)) {
        *ret_width = r->n_cells = 0;
        return 0;
    }
    *ret_width = width;
    return upload_end_record(r, line);
}

static int upload_read_csv(struct upload_reader *r, struct slice text)
{
    struct upload_cursor at = upload_find_header(r, text);
    size_t n_named = 0, short_line = 0, width = 0;
    int rv = slice_trim(at.rest).n > 0 ? upload_read_header(r, &at, &n_named) : 0;
    size_t n_used = n_named;

    while (rv == 0 && r->table->n_columns > 0 && at.rest.n > 0) {
        const size_t line = at.line;

        rv = upload_read_row(r, &at, &width);
        if (short_line == 0 && width > 0 && width < n_named) {
            short_line = line;
        }
    }
    for (const struct upload_record *each = r->table->first; each != NULL; each = each->next) {
        const size_t end = each->cells[each->n - 1].column + 1;

        n_used = end > n_used ? end : n_used;
        if (each->next == NULL && slice_ieq(each->cells[0].json, SLICE("\"total\""))) {
            upload_warn(r, "The last row looks like a total. It was read as an item.");
        }
    }
    r->table->n_columns = n_used;
    if (short_line > 0) {
        upload_warn(r, arena_printf(r->arena,
                                    "Line %zu has fewer values than the header has "
                                    "columns. It was read as an item.",
                                    short_line));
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
    buf_init(&r.field, plain.n + 1);
    buf_init(&r.json, 6 * plain.n + 16);
    if (rv == 0 && start.n > 0) {
        rv = start.p[0] == '{' || start.p[0] == '[' ? upload_read_json(&r, plain)
                                                    : upload_read_csv(&r, plain);
    }
    buf_deinit(&r.field);
    buf_deinit(&r.json);
    if (rv == 0 && t->n == 0) {
        errmsg_set(err, "The file has no items. A CSV file needs a header, and rows below it.");
        rv = Q_EINVAL;
    }
    return rv;
}

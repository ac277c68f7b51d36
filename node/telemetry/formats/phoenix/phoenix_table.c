/* Converts a dataset upload from Phoenix's client to JSON. The upload is a multipart form with a
 * CSV file, which may be gzipped, and the role of each column. */
#include "base/check.h"
#include "base/http/form.h"
#include "base/http/gunzip.h"
#include "base/jsonw.h"
#include "base/strmap.h"
#include "base/text/csv_reader.h"
#include "node/telemetry/formats/phoenix/phoenix.h"

#define PTABLE_COLUMNS_MAX 256
#define PTABLE_PLAIN_MAX   (32u << 20)

enum ptable_role {
    PTABLE_INPUT,
    PTABLE_OUTPUT,
    PTABLE_META,
    PTABLE_SPLITS,
    PTABLE_SPAN,
    PTABLE_ID,
    PTABLE_ROLES
};
static const struct {
    const char *key, *member;
} ptable_roles[PTABLE_ROLES] = {{"input_keys[]", "inputs"},      {"output_keys[]", "outputs"},
                                {"metadata_keys[]", "metadata"}, {"split_keys[]", "splits"},
                                {"span_id_key", "span_ids"},     {"example_id_key", "example_ids"}};

struct ptable {
    struct slice body, boundary, csv;
    struct slice columns[PTABLE_COLUMNS_MAX];
    const bool *has_role[PTABLE_COLUMNS_MAX]; /* NULL for a column without any. */
    size_t n_columns;
    struct strmap roles; /* From a column's name to a bool for each role. */
    struct arena *arena;
    enum ptable_role role; /* Of the list that is being written. */
    struct jsonw *w;
};

static int ptable_form(struct ptable *t, struct jsonw *w)
{
    static const char *const fields[] = {"action", "name", "description"};
    struct slice rest = t->body;
    struct form_part part;
    int rv;

    while ((rv = form_parse(&rest, t->boundary, &part)) == 0) {
        if (slice_eq(part.name, SLICE("flatten_keys[]")) && part.value.n > 0) {
            return Q_EINVAL;
        }
        if (part.is_file) {
            t->csv = part.value;
        }
        for (size_t i = 0; i < ARRAY_LEN(fields); i++) {
            if (!part.is_file && slice_eq(part.name, slice_str(fields[i]))) {
                jsonw_kslice(w, fields[i], part.value);
            }
        }
    }
    return rv == Q_ENOTFOUND ? 0 : rv;
}

static void ptable_read_roles(struct ptable *t)
{
    struct slice rest = t->body;
    struct form_part part;

    while (form_parse(&rest, t->boundary, &part) == 0) {
        part.name = slice_eq(part.name, SLICE("split_key")) ? SLICE("split_keys[]") : part.name;
        for (size_t i = 0; i < PTABLE_ROLES; i++) {
            if (!part.is_file && slice_eq(part.name, slice_str(ptable_roles[i].key))) {
                bool *roles = strmap_get(&t->roles, slice_trim(part.value));

                roles =
                    roles != NULL ? roles : arena_zalloc(t->arena, PTABLE_ROLES * sizeof *roles);
                roles[i] = true;
                (void)strmap_put(&t->roles, slice_trim(part.value), roles);
            }
        }
    }
}

static bool ptable_is_heading(void *arg, struct slice name)
{
    return strmap_get(&((struct ptable *)arg)->roles, name) != NULL;
}

static bool ptable_has_role(const struct ptable *t, size_t column)
{
    return t->has_role[column] != NULL && t->has_role[column][t->role];
}

/* Opens the list, or returns Q_ENOTFOUND if no column has its role. */
static int ptable_head(struct ptable *t, const struct csv_row *row)
{
    bool any = false;

    if (row->width > PTABLE_COLUMNS_MAX) {
        return Q_ETOOBIG;
    }
    t->n_columns = row->width;
    for (size_t i = 0; i < row->width; i++) {
        t->columns[i] = arena_slice(t->arena, row->cells[i]);
        t->has_role[i] = strmap_get(&t->roles, slice_trim(row->cells[i]));
        any = any || ptable_has_role(t, i);
    }
    if (any) {
        jsonw_karr(t->w, ptable_roles[t->role].member);
    }
    return any ? 0 : Q_ENOTFOUND;
}

static int ptable_on_row(void *arg, const struct csv_row *row, struct errmsg *err)
{
    struct ptable *t = arg;
    const bool is_object = t->role <= PTABLE_SPLITS;

    (void)err;
    if (row->is_header) {
        return ptable_head(t, row);
    }
    if (row->n_filled > t->n_columns) {
        return Q_EPROTO;
    }
    if (is_object) {
        jsonw_obj(t->w);
    }
    for (size_t i = 0; i < t->n_columns; i++) {
        if (ptable_has_role(t, i)) {
            if (is_object) {
                jsonw_key_slice(t->w, t->columns[i]);
            }
            jsonw_slice(t->w, i < row->width ? row->cells[i] : SLICE(""));
        }
    }
    if (is_object) {
        jsonw_obj_end(t->w);
    }
    return 0;
}

/* Writes the columns that have @role, with one list item per row. */
static int ptable_list(struct ptable *t, enum ptable_role role)
{
    struct csv_reader r = {.is_heading = ptable_is_heading,
                           .on_row = ptable_on_row,
                           .arg = t,
                           .row_bytes_max = 3 * t->csv.n};
    struct errmsg err;
    int rv;

    t->role = role;
    csv_reader_init(&r);
    rv = csv_reader_feed(&r, t->csv, true, &err);
    csv_reader_deinit(&r);
    if (rv == 0 && !r.has_header) {
        return Q_EPROTO;
    }
    if (rv == 0) {
        jsonw_arr_end(t->w);
    }
    return rv == Q_ENOTFOUND ? 0 : rv;
}

int phoenix_read_table(struct slice body, struct slice boundary, struct buf *json)
{
    struct arena arena;
    struct ptable *t;
    struct jsonw w;
    struct buf plain;
    int rv;

    arena_init(&arena, NULL);
    t = arena_zalloc(&arena, sizeof *t);
    t->body = body;
    t->boundary = boundary;
    t->arena = &arena;
    t->w = &w;
    jsonw_init(&w, json);
    jsonw_obj(&w);
    rv = ptable_form(t, &w);
    buf_init(&plain, PTABLE_PLAIN_MAX);
    if (rv == 0 && slice_starts(t->csv, SLICE("\x1f\x8b"))) {
        rv = gunzip(t->csv, &plain);
        t->csv = buf_slice(&plain);
    }
    strmap_init(&t->roles);
    ptable_read_roles(t);
    for (unsigned i = 0; i < PTABLE_ROLES && rv == 0; i++) {
        rv = ptable_list(t, (enum ptable_role)i);
    }
    if (rv == 0) {
        jsonw_obj_end(&w);
    }
    strmap_deinit(&t->roles);
    buf_deinit(&plain);
    arena_deinit(&arena);
    return rv == 0 && json->full ? Q_ETOOBIG : rv;
}

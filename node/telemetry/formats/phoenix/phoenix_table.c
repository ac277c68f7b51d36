/* Converts a dataset upload from Phoenix's client to JSON. The upload is a multipart form with a
 * CSV file, which may be gzipped, and the role of each column. */
#include "base/check.h"
#include "base/csv.h"
#include "base/http/form.h"
#include "base/http/gunzip.h"
#include "node/telemetry/formats/phoenix/phoenix.h"

#define PTABLE_COLUMNS_MAX 256
#define PTABLE_PLAIN_MAX   (32u << 20)
#define PTABLE_FIELD_MAX   (1u << 20)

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
    bool has_role[PTABLE_COLUMNS_MAX][PTABLE_ROLES];
    size_t n_columns;
    bool any[PTABLE_ROLES];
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

static void ptable_column(struct ptable *t, struct slice name)
{
    struct slice rest = t->body;
    struct form_part part;

    while (form_parse(&rest, t->boundary, &part) == 0) {
        part.name = slice_eq(part.name, SLICE("split_key")) ? SLICE("split_keys[]") : part.name;
        for (size_t i = 0; i < PTABLE_ROLES; i++) {
            if (!part.is_file && slice_eq(part.name, slice_str(ptable_roles[i].key)) &&
                slice_eq(part.value, name)) {
                t->has_role[t->n_columns][i] = t->any[i] = true;
            }
        }
    }
    t->columns[t->n_columns++] = name;
}

static int ptable_head(struct ptable *t, struct arena *a)
{
    struct buf field;
    bool last = false;
    int rv = 0;

    buf_init(&field, PTABLE_FIELD_MAX);
    while (rv == 0 && !last) {
        rv = t->n_columns == PTABLE_COLUMNS_MAX ? Q_ETOOBIG : csv_next(&t->csv, &field, &last);
        if (rv == 0) {
            ptable_column(t, arena_slice(a, buf_slice(&field)));
        }
    }
    buf_deinit(&field);
    return rv;
}

/* Writes the columns that have @role, with one list item per row. */
static int ptable_list(const struct ptable *t, enum ptable_role role, struct jsonw *w)
{
    struct slice rest = t->csv;
    bool last = true, object = role <= PTABLE_SPLITS;
    struct buf field;
    size_t at = 0;
    int rv;

    buf_init(&field, PTABLE_FIELD_MAX);
    jsonw_key(w, ptable_roles[role].member);
    jsonw_arr(w);
    while ((rv = csv_next(&rest, &field, &last)) == 0 && !field.full) {
        if (at == 0 && object) {
            jsonw_obj(w);
        }
        if (at < t->n_columns && t->has_role[at][role]) {
            if (object) {
                jsonw_key_slice(w, t->columns[at]);
            }
            jsonw_slice(w, buf_slice(&field));
        }
        at++;
        if (last) {
            at = 0;
            if (object) {
                jsonw_obj_end(w);
            }
        }
    }
    if (at > 0 && object) {
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
    buf_deinit(&field);
    return rv == Q_ENOTFOUND ? 0 : Q_EPROTO;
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
    jsonw_init(&w, json);
    jsonw_obj(&w);
    rv = ptable_form(t, &w);
    buf_init(&plain, PTABLE_PLAIN_MAX);
    if (rv == 0 && slice_starts(t->csv, SLICE("\x1f\x8b"))) {
        rv = gunzip(t->csv, &plain);
        t->csv = buf_slice(&plain);
    }
    rv = rv == 0 ? ptable_head(t, &arena) : rv;
    for (unsigned i = 0; i < PTABLE_ROLES && rv == 0; i++) {
        rv = t->any[i] ? ptable_list(t, (enum ptable_role)i, &w) : 0;
    }
    jsonw_obj_end(&w);
    buf_deinit(&plain);
    arena_deinit(&arena);
    return rv == 0 && json->full ? Q_ETOOBIG : rv;
}

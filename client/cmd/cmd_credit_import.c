/* credit import: books the rows of a CSV file as entries. Each has an id, so the whole file can be
 * imported again after any failure. */
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/csv.h"
#include "base/jsonw.h"
#include "client/cmd/cmd.h"
#include "client/terminal.h"

#define IMPORT_BYTES_MAX   (1024u << 20)
#define IMPORT_BATCH       500 /* The most that one call takes. */
#define IMPORT_COLUMNS_MAX 16

/* The last two are in the output of `credit history`, and describe the first booking. */
enum import_column {
    COL_TYPE,
    COL_BUDGET,
    COL_CUSTOMER,
    COL_AMOUNT,
    COL_ID,
    COL_REASON,
    COL_AT,
    COL_WHO,
    COL_N_
};
static const char *const import_names[COL_N_] = {"type", "budget", "customer", "amount",
                                                 "id",   "reason", "at",       "who"};

struct credit_import {
    struct cli *cli;
    const char *file;
    struct slice rest;
    enum import_column columns[IMPORT_COLUMNS_MAX];
    size_t n_columns, row;
    struct buf field, body;
    unsigned long long booked, repeated;
};

static int import_fail(const struct credit_import *m, const char *why)
{
    return cli_fail(CLI_REFUSED, "%s: row %zu: %s", m->file, m->row, why);
}

static int import_header(struct credit_import *m)
{
    unsigned seen = 0;

    m->row = 1;
    for (bool last = false; !last;) {
        enum import_column c = COL_TYPE;
        if (csv_next(&m->rest, &m->field, &last) != 0) {
            return import_fail(m, "expected the names of the columns");
        }
        while (c < COL_N_ &&
               !slice_eq(slice_trim(buf_slice(&m->field)), slice_str(import_names[c]))) {
            c++;
        }
        if (c == COL_N_ || (seen & 1u << c) != 0) {
            return import_fail(m, "expected each of the columns type, budget, customer, amount, id "
                                  "and reason at most once, separated by commas");
        }
        seen |= 1u << c;
        m->columns[m->n_columns++] = c;
    }
    /* Charges that were taken for top-ups would give the money away twice. */
    return (seen & 1u << COL_TYPE) != 0 ? CLI_OK : import_fail(m, "the column type is missing");
}

static void import_skip_blank_lines(struct credit_import *m)
{
    while (m->rest.n > 0 && (m->rest.p[0] == '\n' || m->rest.p[0] == '\r')) {
        m->row += m->rest.p[0] == '\n';
        m->rest = slice_of(m->rest.p + 1, m->rest.n - 1);
    }
}

static int import_row(struct credit_import *m, struct jsonw *w)
{
    bool last = false;

    m->row++;
    jsonw_obj(w);
    for (size_t i = 0; i < m->n_columns; i++) {
        const enum import_column c = m->columns[i];
        int rv = last ? Q_EPROTO : csv_next(&m->rest, &m->field, &last);
        if (rv == Q_ENOTFOUND) { /* The file ends with a comma. */
            buf_clear(&m->field);
            last = true;
            rv = 0;
        }
        if (rv != 0 || m->field.full || last != (i + 1 == m->n_columns)) {
            return import_fail(m, "expected one field for each column, with closed quotes");
        }
        if (c == COL_TYPE && m->field.n == 0) {
            return import_fail(m, "the type is missing");
        }
        if (c < COL_AT && m->field.n > 0) {
            jsonw_kslice(w, import_names[c], csv_unguard(buf_slice(&m->field)));
        }
    }
    jsonw_obj_end(w);
    return CLI_OK;
}

static unsigned long long import_count(yyjson_doc *doc, const char *key)
{
    const char *text = yyjson_get_raw(yyjson_obj_get(yyjson_doc_get_root(doc), key));

    return text != NULL ? strtoull(text, NULL, 10) : 0;
}

static int import_batch(struct credit_import *m, bool sends)
{
    const size_t first = m->row + 1;
    yyjson_doc *doc = NULL;
    struct jsonw w;
    int rc = CLI_OK;

    buf_clear(&m->body);
    jsonw_init_obj(&w, &m->body);
    jsonw_key(&w, "entries");
    jsonw_arr(&w);
    for (size_t n = 0; n < IMPORT_BATCH && m->rest.n > 0; n++) {
        if ((rc = import_row(m, &w)) != CLI_OK) {
            return rc;
        }
        import_skip_blank_lines(m);
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    rc = sends ? cli_call(m->cli, "POST", "/admin/v1/credit/entries", &m->body, &doc) : CLI_OK;
    if (rc != CLI_OK) {
        (void)cli_fail(rc,
                       "%s: stopped in rows %zu to %zu. Earlier rows are booked, and importing "
                       "the file again books none twice",
                       m->file, first, m->row);
    }
    m->booked += import_count(doc, "booked");
    m->repeated += import_count(doc, "repeated");
    yyjson_doc_free(doc);
    return rc;
}

static int import_pass(struct credit_import *m, struct slice text, bool sends)
{
    int rc;

    m->rest = text;
    m->n_columns = 0;
    rc = import_header(m);
    import_skip_blank_lines(m);
    while (rc == CLI_OK && m->rest.n > 0) {
        rc = import_batch(m, sends);
    }
    return rc;
}

int cmd_credit_import(struct cli *cli)
{
    struct credit_import m = {.cli = cli, .file = cli->args.words[0]};
    struct buf text;
    int rc = cli_read_file(m.file, IMPORT_BYTES_MAX, &text);

    if (rc != CLI_OK) {
        return rc;
    }
    buf_init(&m.field, 4096);
    buf_init(&m.body, SIZE_MAX);
    rc = import_pass(&m, buf_slice(&text), false); /* A damaged file books nothing. */
    rc = rc != CLI_OK ? rc : import_pass(&m, buf_slice(&text), true);
    if (rc == CLI_OK) {
        terminal_printf("entries booked: %llu; already booked: %llu\n", m.booked, m.repeated);
    }
    buf_deinit(&m.field);
    buf_deinit(&m.body);
    buf_deinit(&text);
    return rc;
}

/* The lines are read twice: first for the names of the columns, and then for the cells. */
#include "node/telemetry/formats/phoenix/sheet.h"

#include "base/strmap.h"
#include "base/text/csv.h"
#include "base/text/split.h"
#include "node/telemetry/formats/phoenix/attrs.h"
#include "node/telemetry/formats/span.h"

#define SHEET_PREFIX_MAX 256 /* An object under a longer name stays one cell. */

struct sheet_cell {
    struct slice text;
    bool is_text;
};

struct sheet {
    struct strmap columns; /* Maps a name to its cell in the current line. */
    struct arena cells, line;
    bool nested;
};

static void sheet_read(struct sheet *s, struct slice prefix, yyjson_val *object)
{
    yyjson_val *key, *v;
    size_t i, n;

    yyjson_obj_foreach(object, i, n, key, v)
    {
        const struct slice name = slice_str(arena_join(&s->line, prefix, json_slice(key)));
        struct sheet_cell *cell = strmap_get(&s->columns, name);

        if (yyjson_is_obj(v) && prefix.n == 0 && slice_ends(name, SLICE("_"))) {
            sheet_read(s, name, v);
        } else if (yyjson_is_obj(v) && s->nested && name.n < SHEET_PREFIX_MAX) {
            sheet_read(s, slice_str(arena_join(&s->line, name, SLICE("."))), v);
        } else {
            if (cell == NULL) {
                cell = arena_zalloc(&s->cells, sizeof *cell);
                (void)strmap_put(&s->columns, name, cell);
            }
            /* A spreadsheet runs no number, such as "-3", as a formula. */
            cell->is_text = yyjson_is_str(v) && !span_is_json(json_slice(v), YYJSON_TYPE_RAW);
            cell->text =
                yyjson_is_str(v) || yyjson_is_null(v) ? json_slice(v) : attrs_text(v, &s->line);
        }
    }
}

/* Writes the names of the columns, or the current line, and empties the cells. */
static void sheet_line(struct sheet *s, bool names, struct buf *out)
{
    const struct strmap_entry *e;
    size_t n = 0;

    for (size_t i = 0; (e = strmap_next(&s->columns, &i)) != NULL;) {
        struct sheet_cell *cell = e->value;

        (names || cell->is_text ? csv_add_text : csv_add_value)(
            out, CSV_QUOTED, names ? slice_of(e->key, e->key_n) : cell->text,
            ++n == s->columns.n_live);
        *cell = (struct sheet_cell){.is_text = false};
    }
}

static void sheet_pass(struct sheet *s, struct slice lines, struct buf *out)
{
    while (lines.n > 0 && (out == NULL || !out->full)) {
        yyjson_doc *doc;

        if (json_parse_loose_raw(split_next(&lines, '\n'), &doc) == 0) {
            arena_init(&s->line, NULL);
            sheet_read(s, SLICE(""), yyjson_doc_get_root(doc));
            if (out != NULL) {
                sheet_line(s, false, out);
            }
            arena_deinit(&s->line);
            yyjson_doc_free(doc);
        }
    }
}

void sheet_write(struct slice lines, bool nested, struct buf *out)
{
    struct sheet s = {.nested = nested};

    strmap_init(&s.columns);
    arena_init(&s.cells, NULL);
    sheet_pass(&s, lines, NULL);
    sheet_line(&s, true, out);
    sheet_pass(&s, lines, out);
    arena_deinit(&s.cells);
    strmap_deinit(&s.columns);
}

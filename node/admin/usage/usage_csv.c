#include "node/admin/usage/usage_csv.h"

#include <string.h>

#include "base/check.h"
#include "base/json.h"

static bool usage_csv_needs_quotes(struct slice s)
{
    return slice_find(s, ',') < s.n || slice_find(s, '"') < s.n || slice_find(s, '\n') < s.n ||
           slice_find(s, '\r') < s.n;
}

/* Clients choose users and tags, so an apostrophe keeps a spreadsheet from running a formula. */
static void usage_csv_cell(struct slice s, struct buf *out)
{
    const char *quote = usage_csv_needs_quotes(s) ? "\"" : "";

    buf_add_str(out, quote);
    buf_add_str(out, s.n > 0 && strchr("=+-@\t\r", s.p[0]) != NULL ? "'" : "");
    for (size_t i = 0; i < s.n; i++) {
        buf_add_str(out, s.p[i] == '"' ? "\"" : "");
        buf_add_u8(out, (uint8_t)s.p[i]);
    }
    buf_add_str(out, quote);
}

void usage_csv_line(struct slice row, bool names, struct buf *out)
{
    yyjson_doc *doc =
        yyjson_read(row.p, row.n, YYJSON_READ_NUMBER_AS_RAW | YYJSON_READ_ALLOW_INVALID_UNICODE);
    yyjson_val *name, *value;
    size_t i, n;

    ASSERT(doc != NULL);
    yyjson_obj_foreach(yyjson_doc_get_root(doc), i, n, name, value)
    {
        yyjson_val *cell = names ? name : value;
        usage_csv_cell(yyjson_is_raw(cell) ? slice_of(yyjson_get_raw(cell), yyjson_get_len(cell))
                                           : json_slice(cell),
                       out);
        buf_add_str(out, i + 1 < n ? "," : "\r\n");
    }
    yyjson_doc_free(doc);
}

#include "node/admin/usage/usage_csv.h"

#include "base/check.h"
#include "base/text/csv.h"

void usage_csv_line(struct slice row, bool names, struct buf *out)
{
    yyjson_doc *doc =
        yyjson_read(row.p, row.n, YYJSON_READ_NUMBER_AS_RAW | YYJSON_READ_ALLOW_INVALID_UNICODE);
    yyjson_val *name, *value;
    size_t i, n;

    ASSERT(doc != NULL);
    yyjson_obj_foreach(yyjson_doc_get_root(doc), i, n, name, value)
    {
        csv_add_figure(out, names ? name : value, i + 1 == n);
    }
    yyjson_doc_free(doc);
}

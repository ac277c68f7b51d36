#include "client/doctor/unpriced.h"

void unpriced_describe(yyjson_val *result, struct buf *out)
{
    yyjson_val *group;
    size_t i, n;

    yyjson_arr_foreach(yyjson_obj_get(result, "groups"), i, n, group)
    {
        const char *model = cli_text(group, "model", "");

        buf_printf(out, "%s%s of %.100s%s",
                   i == 0 ? "Costs leave out the unpriced spans of the last hour: " : "",
                   cli_text(group, "count", "?"), model[0] != 0 ? model : "an unnamed model",
                   i + 1 < n ? ", " : ". A model resource with the price covers later ones.");
    }
}

#include "node/admin/advice/advice_alert.h"

const char *advice_alert(const struct spec_alert *alert)
{
    const struct slice above = slice_trim(alert->above), measure = slice_trim(alert->measure);
    const bool is_multiple = slice_ends(above, SLICE("x")) || slice_ends(above, SLICE("X"));

    if (slice_ends(above, SLICE("%")) &&
        (slice_starts(measure, SLICE("sum")) || slice_starts(measure, SLICE("count")))) {
        return "a percentage is a fixed threshold, so 300% means 3; to compare with the usual "
               "hour, write a multiple such as 3x";
    }
    if (is_multiple && alert->min_value.n == 0 && alert->min_count == 0) {
        return "it also fires for tiny amounts; set min_value to the least that matters";
    }
    return NULL;
}

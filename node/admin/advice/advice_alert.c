/* Warns of a threshold that is valid, but is unlikely to mean what its author wants. */
#include "node/admin/advice/advice_i.h"

static const char *advice_alert(const struct spec_alert *alert)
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

void advice_alerts(struct advice *a, const struct advice_change *c)
{
    for (const struct cmd_resource_op *op = c->ops; op < c->ops + c->n; op++) {
        struct spec s;
        const char *text = op->kind == KIND_ALERT && advice_read(a, KIND_ALERT, op->name, &s)
                               ? advice_alert(&s.alert)
                               : NULL;

        if (text != NULL) {
            advice_say(
                a, slice_str(arena_printf(&a->arena, "alert %.*s: %s", SLICE_FMT(op->name), text)));
        }
    }
}

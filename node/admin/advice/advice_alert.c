/* Warns of a threshold that is valid, but is unlikely to mean what its author wants. */
#include "node/admin/advice/advice_i.h"
#include "node/admin/alerts/rule.h"

static const char *advice_alert(const struct spec_alert *alert)
{
    struct rule r;

    if (rule_read(alert, &r, &(struct errmsg){{0}}) != 0) {
        return NULL;
    }
    if (r.unit == RULE_PERCENT && r.times == 0 && alert->above.n > 0 &&
        (slice_starts(r.spec.measure, SLICE("sum")) ||
         slice_starts(r.spec.measure, SLICE("count")))) {
        return "a percentage is a fixed threshold, so 300% means 3; to compare with the usual "
               "hour, write a multiple such as 3x";
    }
    if (r.times > 0 && alert->min_value.n == 0 && alert->min_count == 0) {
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

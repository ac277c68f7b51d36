/* Warns of a threshold that is valid, but is unlikely to mean what its author wants, and of
 * an alert that cannot fire or that nobody would hear of. */
#include "node/admin/advice/advice_i.h"
#include "node/admin/alerts/audience.h"
#include "node/admin/alerts/on_budget.h"
#include "node/admin/alerts/rule.h"

static const char *advice_alert(const struct spec_alert *alert)
{
    struct rule r;

    if (alert->budget.n > 0 || rule_read(alert, &r, &(struct errmsg){{0}}) != 0) {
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

static void advice_alerts_on_budgets(struct advice *a, const struct strmap *budgets)
{
    struct spec_alert alert;

    for (struct resource r = {0}; budgets->n_live > 0 && fsm_next(a->f, KIND_ALERT, &r);) {
        const char *why = on_budget_read(&r, &a->arena, &alert) && strmap_get(budgets, alert.budget)
                              ? on_budget_trouble(a->f, &alert, &a->arena)
                              : NULL;

        if (why != NULL) {
            advice_sayf(a, "alert %.*s: it cannot fire, because %s; write it again or delete it",
                        SLICE_FMT(r.name), why);
        }
    }
}

void advice_alerts(struct advice *a, const struct advice_change *c)
{
    struct audience audience = {.f = a->f, .arena = &a->arena};
    struct strmap budgets = {0};

    for (const struct cmd_resource_op *op = c->ops; op < c->ops + c->n; op++) {
        struct spec s;
        const char *text = op->kind == KIND_ALERT && advice_read(a, KIND_ALERT, op->name, &s)
                               ? advice_alert(&s.alert)
                               : NULL;

        if (text != NULL) {
            advice_say(
                a, slice_str(arena_printf(&a->arena, "alert %.*s: %s", SLICE_FMT(op->name), text)));
        }
        if (op->kind == KIND_ALERT && (text = audience_warning(&audience, op->name)) != NULL) {
            advice_say(a, slice_str(text));
        } else if (op->kind == KIND_BUDGET) {
            (void)strmap_put(&budgets, op->name, a);
        }
    }
    advice_alerts_on_budgets(a, &budgets);
    strmap_deinit(&budgets);
}

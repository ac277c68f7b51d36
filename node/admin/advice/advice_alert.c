/* Warns of a threshold that is valid, but is unlikely to mean what its author wants, and of
 * what a change leaves of an alert. */
#include "node/admin/advice/advice_i.h"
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

/* The webhook of an alert on a query stays, because it must still deliver alert.resolved. */
static void advice_alert_deleted(struct advice *a, struct slice name)
{
    const char *hook = arena_join(&a->arena, name, SLICE("-slack"));
    struct spec s;

    if (advice_read(a, KIND_WEBHOOK, slice_str(hook), &s) && slice_eq(s.webhook.names, name)) {
        advice_sayf(a, "alert %.*s: its webhook remains; 'quoratectl webhook delete %s' removes it",
                    SLICE_FMT(name), hook);
    }
}

void advice_alerts(struct advice *a, const struct advice_change *c)
{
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
        if (op->kind == KIND_ALERT && op->is_delete && !c->is_by_team) {
            advice_alert_deleted(a, op->name);
        } else if (op->kind == KIND_BUDGET) {
            (void)strmap_put(&budgets, op->name, a);
        }
    }
    advice_alerts_on_budgets(a, &budgets);
    strmap_deinit(&budgets);
}

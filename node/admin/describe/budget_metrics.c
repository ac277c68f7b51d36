#include "node/admin/describe/budget_metrics.h"

#include <string.h>

#include "base/check.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/money.h"
#include "raft/state/each/fsm_each_scope.h"

static const struct {
    const char *name, *help;
} budget_metrics_gauges[] = {
    {"limit", "A budget's limit in its unit, including an override, carry and grants."},
    {"spent", "What has been spent in a budget's current window."},
    {"doubt", "The part of what is spent that providers might have billed beyond the cost."},
    {"presumed", "Leases of unreachable nodes that count as spent."},
    {"remaining", "The limit minus what is spent or presumed spent, and at least 0."},
};

static void budget_metrics_sample(size_t gauge, const struct account_view *a, struct buf *out)
{
    const i128 values[] = {a->limit, a->posted, a->doubt, a->presumed,
                           i128_max(0, a->limit - a->posted - a->presumed)};
    char text[AMOUNT_TEXT_BYTES];

    _Static_assert(ARRAY_LEN(values) == ARRAY_LEN(budget_metrics_gauges), "a value per gauge");
    /* A budget's name has no character that a label must escape. */
    buf_printf(out, "quorate_budget_%s{budget=\"%.*s\",unit=\"%s\",mode=\"%s\"} %s\n",
               budget_metrics_gauges[gauge].name, SLICE_FMT(a->budget), unit_name(a->unit),
               spec_mode_name(a->mode), amount_text(values[gauge], unit_decimals(a->unit), text));
}

void budget_metrics_print(const struct account_view *accounts, size_t n, bool is_truncated,
                          struct buf *out)
{
    for (size_t g = 0; g < ARRAY_LEN(budget_metrics_gauges); g++) {
        const char *name = budget_metrics_gauges[g].name;
        buf_printf(out, "# HELP quorate_budget_%s %s\n# TYPE quorate_budget_%s gauge\n", name,
                   budget_metrics_gauges[g].help, name);
        for (size_t i = 0; i < n; i++) {
            budget_metrics_sample(g, &accounts[i], out);
        }
    }
    buf_printf(out,
               "# HELP quorate_budgets_truncated 1 if there are more than %d budgets, so that some "
               "have no metrics, otherwise 0.\n"
               "# TYPE quorate_budgets_truncated gauge\nquorate_budgets_truncated %d\n",
               BUDGET_METRICS_MAX, is_truncated);
}

void budget_metrics_print_loss(const struct credit_budget *b, bool is_first, struct buf *out)
{
    char text[AMOUNT_TEXT_BYTES];

    if (is_first) {
        buf_add_str(out,
                    "# HELP quorate_credit_loss_usd Use that failed nodes reported too late to be "
                    "charged to customers.\n# TYPE quorate_credit_loss_usd gauge\n");
    }
    buf_printf(out, "quorate_credit_loss_usd{budget=\"%.*s\"} %s\n", SLICE_FMT(b->name),
               amount_text(b->loss, 12, text));
}

/* Whether the value @name is a team's. *@parent is the budget of the last one that was. */
static bool budget_metrics_is_teams(const struct fsm *f, struct slice name, struct slice *parent)
{
    struct resource r;

    name.n = slice_find(name, '/');
    if (!slice_eq(name, *parent) && fsm_get(f, KIND_BUDGET, name, &r) &&
        fsm_each_scope_is_teams(r.spec)) {
        *parent = r.name;
    }
    return slice_eq(name, *parent);
}

void budget_metrics_scrape(const struct fsm *f, struct buf *out)
{
    struct account_view *accounts = mem_zalloc((BUDGET_METRICS_MAX + 1) * sizeof *accounts);
    struct slice parent = SLICE("");
    char space[NAME_BYTES_MAX + 1];
    size_t n = 0;

    for (struct resource r = {.name = SLICE("")};
         n <= BUDGET_METRICS_MAX && fsm_next(f, KIND_BUDGET, &r);) {
        if (spec_is_child(r.name) && !budget_metrics_is_teams(f, r.name, &parent)) {
            r.name = fsm_each_past(r.name, space);
        } else if (fsm_account_by_budget(f, r.name, &accounts[n]) == 0) {
            accounts[n++].budget = r.name;
        }
    }
    budget_metrics_print(accounts, n - (n > BUDGET_METRICS_MAX), n > BUDGET_METRICS_MAX, out);
    n = 0;
    for (struct credit_budget b = {0}; n < BUDGET_METRICS_MAX && credit_budget_next(f, &b);) {
        budget_metrics_print_loss(&b, n++ == 0, out);
    }
    mem_free(accounts);
}

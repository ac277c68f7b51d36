/* Converts the budgets of the whole proxy and of its vendors. */
#include "base/money.h"
#include "interop/litellm/database_i.h"

/* Converts the budget of the whole proxy. */
static void budgets_global(struct litellm *l)
{
    const struct litellm_match m = {{{"model", SLICE("*")}, {"", {"", 0}}}};
    yyjson_val *row = strmap_get(&l->rows[LITELLM_USERS], SLICE(LITELLM_PROXY_USER));
    struct slice unset;
    const struct litellm_limits b = {
        .spent = litellm_text(row, "spend"),
        .resets_ms = litellm_time(row, "budget_reset_at"),
        .max_budget = litellm_take_text(l, l->config, "litellm_settings.max_budget"),
        .duration = litellm_take_text(l, l->config, "litellm_settings.budget_duration"),
    };

    if (litellm_amount(litellm_resolve(l, b.max_budget, &unset)) > 0) { /* Here, 0 is no limit. */
        litellm_add_limits(l, SLICE("all"), &m, &b);
    }
}

/* LiteLLM's budget covers all deployments of a vendor, but a budget here matches one provider.
 * Equal shares keep the total within the original limit. */
static void budgets_vendor(struct litellm *l, struct slice theirs, yyjson_val *config)
{
    struct slice unset;
    struct litellm_limits b = {
        .max_budget = litellm_resolve(l, litellm_take_text(l, config, "budget_limit"), &unset),
        .duration = litellm_take_text(l, config, "time_period")};
    char share[AMOUNT_TEXT_BYTES];
    unsigned n = 0;
    i128 limit;

    for (const struct litellm_provider *p = l->providers; p != NULL; p = p->next) {
        n += p->name.n > 0 && slice_eq(p->theirs, theirs);
    }
    if (n == 0 || b.max_budget.n == 0) {
        litellm_note(l, "provider_budget_config.%.*s: no %s: skipped", SLICE_FMT(theirs),
                     n == 0 ? "provider has this vendor" : "budget_limit is set");
        return;
    }
    if (n > 1 && amount_parse_number(b.max_budget, 6, &limit) == 0) {
        b.max_budget = slice_str(amount_text(limit / n, 6, share));
        litellm_note(l, "provider_budget_config.%.*s: split equally among %u providers",
                     SLICE_FMT(theirs), n);
    }
    for (const struct litellm_provider *p = l->providers; p != NULL; p = p->next) {
        const struct litellm_match m = {{{"provider", p->name}, {"", {"", 0}}}};
        if (p->name.n > 0 && slice_eq(p->theirs, theirs)) {
            litellm_add_limits(l, p->name, &m, &b);
        }
    }
}

void litellm_budgets(struct litellm *l)
{
    yyjson_val *key, *value;
    size_t i, n;

    budgets_global(l);
    yyjson_obj_foreach(litellm_look(l, l->config, "router_settings.provider_budget_config"), i, n,
                       key, value)
    {
        budgets_vendor(l, json_slice(key), value);
    }
}

/* Converts the global budgets, and adds a note for each other setting that works differently in
 * Quorate or has no equivalent. */
#include "base/check.h"
#include "base/money.h"
#include "client/litellm/litellm_i.h"

/* The advice is NULL for a setting that is imported or not needed. */
static const struct {
    const char *path, *advice;
} settings_known[] = {
    {"environment_variables", NULL},
    {"model_list", NULL},
    {"credential_list", NULL},
    {"include", "import each included file separately"},
    {"guardrails", "use `guardrail` resources (docs/guardrails.md)"},
    {"mcp_servers", "MCP servers are not supported"},
    {"search_tools", "search tools are not supported"},
    {"vector_store_registry", "vector stores are not supported"},
    {"general_settings.master_key", NULL},
    {"general_settings.database_url", NULL},
    {"general_settings.database_connection_pool_limit", NULL},
    {"general_settings.store_model_in_db", "models that were added in LiteLLM's dashboard are not "
                                           "in the configuration; add them manually"},
    {"general_settings.alerting", "use `webhook` resources (docs/alerts.md)"},
    {"general_settings.max_parallel_requests", "use `concurrency` in a `limit` resource"},
    {"general_settings.pass_through_endpoints", "passthrough is only available for providers"},
    {"litellm_settings.drop_params", NULL},
    {"litellm_settings.cache",
     "cached responses are separate for each key unless you widen `cache.scope` (docs/cache.md)"},
    {"litellm_settings.cache_params", NULL},
    {"litellm_settings.fallbacks", NULL},
    {"litellm_settings.default_fallbacks", NULL},
    {"litellm_settings.content_policy_fallbacks",
     "the route's ordinary fallbacks are used instead"},
    {"litellm_settings.context_window_fallbacks",
     "use a target's `when` to restrict it by prompt length (docs/routing.md)"},
    {"litellm_settings.model_group_alias", NULL},
    {"litellm_settings.num_retries", NULL},
    {"litellm_settings.request_timeout", NULL},
    {"litellm_settings.max_budget", NULL},
    {"litellm_settings.budget_duration", NULL},
    {"litellm_settings.enable_azure_ad_token_refresh", NULL},
    {"litellm_settings.set_verbose", NULL},
    {"litellm_settings.json_logs", NULL},
    {"litellm_settings.telemetry", NULL},
    {"litellm_settings.callbacks", "not imported; see /metrics, docs/usage.md and docs/alerts.md"},
    {"litellm_settings.success_callback",
     "not imported; see /metrics, docs/usage.md and docs/alerts.md"},
    {"litellm_settings.failure_callback",
     "not imported; see /metrics, docs/usage.md and docs/alerts.md"},
    {"router_settings.fallbacks", NULL},
    {"router_settings.default_fallbacks", NULL},
    {"router_settings.model_group_alias", NULL},
    {"router_settings.num_retries", NULL},
    {"router_settings.timeout", NULL},
    {"router_settings.routing_strategy", NULL},
    {"router_settings.provider_budget_config", NULL},
    {"router_settings.redis_host", NULL},
    {"router_settings.redis_port", NULL},
    {"router_settings.redis_password", NULL},
    {"router_settings.redis_url", NULL},
    {"router_settings.allowed_fails", NULL},
    {"router_settings.cooldown_time", NULL},
    {"router_settings.enable_pre_call_checks", NULL},
};

static void settings_note(struct litellm *l, const char *path)
{
    for (size_t i = 0; i < ARRAY_LEN(settings_known); i++) {
        if (strcmp(settings_known[i].path, path) == 0) {
            if (settings_known[i].advice != NULL) {
                litellm_note(l, "%s: %s", path, settings_known[i].advice);
            }
            return;
        }
    }
    litellm_note(l, "%s: has no equivalent", path);
}

/* Adds one note for each member of litellm_params that is not imported. */
static void settings_params(struct litellm *l)
{
    static const char known[] =
        " model api_key api_base base_url api_version custom_llm_provider organization "
        "extra_headers litellm_credential_name aws_region_name rpm tpm weight order "
        "max_parallel_requests max_budget budget_duration input_cost_per_token "
        "output_cost_per_token cache_read_input_token_cost cache_creation_input_token_cost "
        "aws_access_key_id aws_secret_access_key aws_session_token aws_bedrock_runtime_endpoint "
        "vertex_project vertex_location vertex_ai_project vertex_ai_location vertex_credentials "
        "max_input_tokens max_output_tokens drop_params use_in_pass_through "
        "tenant_id client_id client_secret ";
    yyjson_val *item, *key, *value;
    size_t i, n, k, m;

    yyjson_arr_foreach(litellm_at(l->config, "model_list"), i, n, item)
    {
        yyjson_obj_foreach(litellm_at(item, "litellm_params"), k, m, key, value)
        {
            const char *word = arena_printf(&l->arena, " %s ", yyjson_get_str(key));
            (void)value;
            if (strstr(known, word) == NULL && litellm_first_time(l, slice_str(word))) {
                litellm_note(l, "litellm_params.%s (of %.*s): has no equivalent",
                             yyjson_get_str(key), SLICE_FMT(litellm_text(item, "model_name")));
            }
        }
    }
}

/* Converts the budget of the whole proxy. */
static void settings_budget(struct litellm *l)
{
    const struct litellm_match m = {{{"model", SLICE("*")}, {"", {"", 0}}}};
    const struct litellm_limits b = {
        .max_budget = litellm_text(l->config, "litellm_settings.max_budget"),
        .duration = litellm_text(l->config, "litellm_settings.budget_duration"),
    };

    litellm_add_limits(l, SLICE("all"), &m, &b);
}

/* LiteLLM's budget covers all deployments of a vendor, but a budget here matches one provider.
 * Equal shares keep the total within the original limit. */
static void settings_vendor_budget(struct litellm *l, struct slice theirs, yyjson_val *config)
{
    struct slice unset;
    struct litellm_limits b = {.max_budget =
                                   litellm_resolve(l, litellm_text(config, "budget_limit"), &unset),
                               .duration = litellm_text(config, "time_period")};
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

void litellm_settings(struct litellm *l)
{
    yyjson_val *section, *part, *key, *value;
    size_t i, n, k, m;

    settings_budget(l);
    yyjson_obj_foreach(litellm_at(l->config, "router_settings.provider_budget_config"), i, n, key,
                       value)
    {
        settings_vendor_budget(l, json_slice(key), value);
    }
    settings_params(l);
    yyjson_obj_foreach(l->config, i, n, section, part)
    {
        const char *name = yyjson_get_str(section);
        if (strcmp(name, "general_settings") != 0 && strcmp(name, "litellm_settings") != 0 &&
            strcmp(name, "router_settings") != 0) {
            settings_note(l, name);
            continue;
        }
        yyjson_obj_foreach(part, k, m, key, value)
        {
            (void)value;
            settings_note(l, arena_printf(&l->arena, "%s.%s", name, yyjson_get_str(key)));
        }
    }
}

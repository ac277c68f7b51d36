/* What a configuration says beside models, and what of it is elsewhere here, or nowhere. */
#include "base/check.h"
#include "base/money.h"
#include "client/litellm/litellm_i.h"

/* NULL: it is brought over, or nothing that anybody would miss. */
static const struct {
    const char *path, *advice;
} settings_known[] = {
    {"environment_variables", NULL},
    {"model_list", NULL},
    {"credential_list", NULL},
    {"include", "give the files that it includes, one by one"},
    {"guardrails", "docs/guardrails.md: `guardrail` resources"},
    {"mcp_servers", "there are no MCP servers here"},
    {"search_tools", "there are no search tools here"},
    {"vector_store_registry", "there are no vector stores here"},
    {"general_settings.master_key", NULL},
    {"general_settings.database_url", NULL},
    {"general_settings.database_connection_pool_limit", NULL},
    {"general_settings.store_model_in_db", "models that were added in the dashboard are not in "
                                           "the configuration: add them"},
    {"general_settings.alerting", "docs/alerts.md: `webhook` resources"},
    {"general_settings.max_parallel_requests", "`concurrency` of a `limit`"},
    {"general_settings.pass_through_endpoints", "only providers are passed through to"},
    {"litellm_settings.drop_params", NULL},
    {"litellm_settings.cache", "each key gets its own answers again, unless `cache.scope` says "
                               "more (docs/cache.md)"},
    {"litellm_settings.cache_params", NULL},
    {"litellm_settings.fallbacks", NULL},
    {"litellm_settings.default_fallbacks", NULL},
    {"litellm_settings.content_policy_fallbacks", "they are the usual fallbacks here"},
    {"litellm_settings.context_window_fallbacks", "`when` of a target says how long a prompt may "
                                                  "be for it (docs/routing.md)"},
    {"litellm_settings.model_group_alias", NULL},
    {"litellm_settings.num_retries", NULL},
    {"litellm_settings.request_timeout", NULL},
    {"litellm_settings.max_budget", NULL},
    {"litellm_settings.budget_duration", NULL},
    {"litellm_settings.enable_azure_ad_token_refresh", NULL},
    {"litellm_settings.set_verbose", NULL},
    {"litellm_settings.json_logs", NULL},
    {"litellm_settings.telemetry", NULL},
    {"litellm_settings.callbacks", "/metrics, docs/usage.md, docs/alerts.md"},
    {"litellm_settings.success_callback", "/metrics, docs/usage.md, docs/alerts.md"},
    {"litellm_settings.failure_callback", "/metrics, docs/usage.md, docs/alerts.md"},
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

static void settings_look(struct litellm *l, const char *path)
{
    for (size_t i = 0; i < ARRAY_LEN(settings_known); i++) {
        if (strcmp(settings_known[i].path, path) == 0) {
            if (settings_known[i].advice != NULL) {
                litellm_note(l, "%s: %s", path, settings_known[i].advice);
            }
            return;
        }
    }
    litellm_note(l, "%s: has no counterpart", path);
}

/* Members of litellm_params that say how a model is asked, each told once. */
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
            if (strstr(known, word) == NULL && litellm_note_first(l, slice_str(word))) {
                litellm_note(l, "litellm_params.%s (of %.*s): has no counterpart",
                             yyjson_get_str(key), SLICE_FMT(litellm_text(item, "model_name")));
            }
        }
    }
}

/* The budget of the whole proxy. */
static void settings_budget(struct litellm *l)
{
    const struct litellm_match m = {{{"model", SLICE("*")}, {"", {"", 0}}}};
    const struct litellm_bounds b = {
        .max_budget = litellm_text(l->config, "litellm_settings.max_budget"),
        .duration = litellm_text(l->config, "litellm_settings.budget_duration"),
    };

    litellm_bound(l, SLICE("all"), &m, &b);
}

/* There a budget is of all of a vendor's deployments; here of one provider. Equal shares never
 * come to more than it. */
static void settings_vendor_budget(struct litellm *l, struct slice theirs, yyjson_val *said)
{
    struct slice unset;
    struct litellm_bounds b = {.max_budget =
                                   litellm_resolve(l, litellm_text(said, "budget_limit"), &unset),
                               .duration = litellm_text(said, "time_period")};
    char share[AMOUNT_TEXT_BYTES];
    unsigned n = 0;
    i128 limit;

    for (const struct litellm_provider *p = l->providers; p != NULL; p = p->next) {
        n += p->name.n > 0 && slice_eq(p->theirs, theirs);
    }
    if (n == 0 || b.max_budget.n == 0) {
        litellm_note(l, "provider_budget_config.%.*s: no %s: left out", SLICE_FMT(theirs),
                     n == 0 ? "provider is of this vendor" : "budget_limit is known");
        return;
    }
    if (n > 1 && amount_parse_number(b.max_budget, 6, &limit) == 0) {
        b.max_budget = slice_str(amount_text(limit / n, 6, share));
        litellm_note(l, "provider_budget_config.%.*s: %u providers here, each with an equal share",
                     SLICE_FMT(theirs), n);
    }
    for (const struct litellm_provider *p = l->providers; p != NULL; p = p->next) {
        const struct litellm_match m = {{{"provider", p->name}, {"", {"", 0}}}};
        if (p->name.n > 0 && slice_eq(p->theirs, theirs)) {
            litellm_bound(l, p->name, &m, &b);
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
            settings_look(l, name);
            continue;
        }
        yyjson_obj_foreach(part, k, m, key, value)
        {
            (void)value;
            settings_look(l, arena_printf(&l->arena, "%s.%s", name, yyjson_get_str(key)));
        }
    }
}

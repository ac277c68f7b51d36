/* Accounts for every value of the configuration. The converters mark what they import, and this
 * file reports everything else: as a difference, unless harmless.def lists it. A finding names the
 * setting but never shows its value, which may be a secret. */
#include "base/check.h"
#include "base/money.h"
#include "interop/litellm/database_i.h"

enum unused_mark { UNUSED_UNREAD, UNUSED_SEEN, UNUSED_TAKEN };

/* --- marking --- */

static size_t unused_span(yyjson_val *v)
{
    return (size_t)(unsafe_yyjson_get_next(v) - v);
}

void litellm_begin_marks(struct litellm *l)
{
    l->marks = arena_zalloc(&l->arena, unused_span(l->config));
}

/* yyjson stores a document's values in one array. */
static uint8_t *unused_mark(struct litellm *l, yyjson_val *v)
{
    ASSERT((size_t)(v - l->config) < unused_span(l->config));
    return &l->marks[v - l->config];
}

yyjson_val *litellm_look(struct litellm *l, yyjson_val *obj, const char *path)
{
    yyjson_val *v = litellm_at(obj, path);

    if (v != NULL && *unused_mark(l, v) == UNUSED_UNREAD) {
        *unused_mark(l, v) = UNUSED_SEEN;
    }
    return yyjson_is_null(v) ? NULL : v;
}

yyjson_val *litellm_take(struct litellm *l, yyjson_val *v)
{
    if (v != NULL) {
        *unused_mark(l, v) = UNUSED_TAKEN;
    }
    return v;
}

bool litellm_is_taken(struct litellm *l, yyjson_val *v)
{
    return v != NULL && *unused_mark(l, v) == UNUSED_TAKEN;
}

struct slice litellm_take_text(struct litellm *l, yyjson_val *obj, const char *path)
{
    yyjson_val *v = litellm_look(l, obj, path);

    return field_text(yyjson_is_str(v) || yyjson_is_raw(v) ? litellm_take(l, v) : NULL);
}

struct slice litellm_value(struct litellm *l, yyjson_val *v)
{
    struct slice unset;

    return litellm_resolve(l, field_text(v), &unset);
}

bool litellm_take_flag(struct litellm *l, yyjson_val *v)
{
    struct slice text = litellm_value(l, v);
    bool on = yyjson_is_true(v) || slice_ieq(text, SLICE("true"));

    if (on || yyjson_is_false(v) || slice_ieq(text, SLICE("false"))) {
        (void)litellm_take(l, v);
    }
    return on;
}

bool litellm_take_count(struct litellm *l, yyjson_val *v, uint64_t max, uint64_t *ret)
{
    return scan_u64(litellm_value(l, v), max, ret) == 0 && litellm_take(l, v) != NULL;
}

const char *litellm_take_seconds(struct litellm *l, yyjson_val *v)
{
    i128 ms;

    if (amount_parse_number(litellm_value(l, v), 3, &ms) != 0 || ms < 1 || ms > 86400000) {
        return NULL;
    }
    (void)litellm_take(l, v);
    return arena_printf(&l->arena, "%us", (unsigned)(ms + 999) / 1000);
}

/* --- reporting --- */

#define CALLBACKS "not imported; see /metrics, docs/guides/usage.md and docs/guides/alerts.md"
#define STORED    "not imported from the database; copy its value into the configuration"
#define NO_ROUTE  "no imported route uses it"
#define HAS_KEY   "used only for Azure deployments without an api_key"

/* LiteLLM acts on these members of model_info. Any other only describes the model. */
#define UNUSED_ENFORCED_INFO                                                                 \
    "model_info.*cost* model_info.base_model model_info.guardrails model_info.policies "     \
    "model_info.access_windows model_info.ptu_* model_info.tags model_info.allow_fail_open " \
    "model_info.supported_environments model_info.team_public_model_name model_info.*pm "    \
    "model_info.max_parallel_requests model_info.*budget* model_info.*_pricing "             \
    "model_info.*_multiplier* model_info.*billing* model_info.search_free_requests "         \
    "model_info.provider_specific_entry model_info.*routing* model_info.*auto_router "       \
    "model_info.use_* model_info.uses_*"

/* Without these settings, requests are served that LiteLLM refused. */
static const char unused_restrictions[] =
    "*.allowed_params* general_settings.custom_auth general_settings.allowed_ips "
    "general_settings.allowed_routes "
    "general_settings.*max_parallel_requests general_settings.enforced_params "
    "general_settings.user_header_mappings[* "
    "litellm_settings.guardrails *.blocked_user_list *.banned_keywords_list *.tag_budget_config "
    "*.enable_tag_filtering "
    "*.max_budget litellm_params.default_api_key_?pm_limit";

static const struct {
    const char *paths, *reason;
} unused_harmless[] = {
#define X(paths, reason) {paths, reason},
#include "interop/litellm/harmless.def"
#undef X
};

/* Paths may be patterns. */
static const struct {
    const char *path, *advice;
} unused_known[] = {
    {"general_settings.*jwt*", "not imported; " LITELLM_HOOKS},
    {"general_settings.*oauth2*", "not imported; " LITELLM_HOOKS},
    {"general_settings.custom_*", "not imported; " LITELLM_HOOKS},
    {"mcp_servers.*.allowed_params*", "NOT enforced; restrict the tools with `argument_rules`"},
    {"mcp_servers.*.client_*", "give `user_oauth` the issuer and client, unless it may register"},
    {"mcp_servers.*.aws_*", "the server uses each node's AWS identity; or set its `api_key`"},
    {"search_tools", "search tools are not supported"},
    {"vector_store_registry", "vector stores are not supported"},
    {"environment_variables.*", "no imported setting uses it"},
    {"*_settings.*fallbacks*",
     "not imported, because it names no imported model or the route is full"},
    {"*.model_group_alias.*", "not imported, because its model is missing or its name is taken"},
    {"general_settings.store_model_in_db", "for the models in the database, " LITELLM_SAVE_MODELS},
    {"general_settings.store_prompts_in_spend_logs",
     "not imported; set the teams' `record_content`"},
    {"*.maximum_spend_logs_retention_period", "not imported; set the teams' `record_keep`"},
    {"general_settings.user_header_*", "not imported; a key has one `user_header`"},
    {"general_settings.allowed_ips", "not imported; set `allowed_ips` on the keys"},
    {"*.enable_tag_filtering", "not imported; give targets a `when` (docs/guides/routing.md)"},
    {"*retry_policy", "a route's `retries` apply to all kinds of errors alike"},
    {"*.ssl_verify", "certificates are always verified; give the provider a `ca`"},
    {"*.cache_params.mode", "with default_off, nothing is cached, even if a request asks for it"},
    {"general_settings.alerting", "use `webhook` resources (docs/guides/alerts.md)"},
    {"general_settings.*max_parallel_requests", "use `concurrency` in a `limit` resource"},
    {"general_settings.pass_through_endpoints", "passthrough is only available for providers"},
    {"litellm_settings.guardrails", "use `guardrail` resources (docs/guides/guardrails.md)"},
    {"*.cost_discount_config*",
     "not imported; expected a fraction up to 1, for an imported vendor"},
    {"*.cost_margin_config*",
     "not imported; only a global percentage becomes a rate card, for each "
     "imported team (docs/guides/negotiated-prices.md)"},
    {"litellm_settings.callbacks*", CALLBACKS},
    {"litellm_settings.success_callback*", CALLBACKS},
    {"litellm_settings.failure_callback*", CALLBACKS},
    {"*_settings.allowed_fails",
     "circuit breakers need no configuration (docs/guides/failover.md)"},
    {"*_settings.cooldown_time",
     "circuit breakers need no configuration (docs/guides/failover.md)"},
    {"*_settings.cache", NO_ROUTE},
    {"*_settings.drop_params", NO_ROUTE},
    {"*_settings.num_retries", NO_ROUTE},
    {"*_settings.timeout", NO_ROUTE},
    {"*_settings.request_timeout", NO_ROUTE},
    {"guardrails.litellm_params.api_key", "give the check a `provider` that has this credential"},
    {"litellm_params.tenant_id", HAS_KEY},
    {"litellm_params.client_id", HAS_KEY},
    {"litellm_params.client_secret", HAS_KEY},
    {"litellm_params.stream_timeout", "the route's `timeouts` apply to streams too"},
    {"litellm_params.*cost*", "this price was not imported; edit the `model` resource"},
    {"litellm_params.cache_control_injection_points",
     "became `prompt_cache.marks: always`, which places the marks itself"},
    {"model_info.*cost*", "this price was not imported; edit the `model` resource"},
    {"model_info.access_groups", "used only to expand the models of imported keys"},
};

/* Returns the section for the setting at @path, and replaces *@advice if a table has any. That
 * becomes NULL for a setting that needs no mention. */
static enum litellm_section unused_judge(struct slice path, const char **advice)
{
    enum litellm_section section =
        litellm_matches(unused_restrictions, path) ? LITELLM_WIDER : LITELLM_DIFFERENT;
    const bool is_enforced = litellm_matches(UNUSED_ENFORCED_INFO, path);

    for (size_t i = 0; i < ARRAY_LEN(unused_harmless) && section == LITELLM_DIFFERENT; i++) {
        if (!is_enforced && litellm_matches(unused_harmless[i].paths, path)) {
            section = LITELLM_NOTE;
            *advice = unused_harmless[i].reason == NULL || unused_harmless[i].reason[0] != 0
                          ? unused_harmless[i].reason
                          : *advice;
        }
    }
    for (size_t i = 0; i < ARRAY_LEN(unused_known) && *advice != NULL; i++) {
        if (slice_glob(slice_str(unused_known[i].path), path)) {
            *advice = unused_known[i].advice;
            break;
        }
    }
    return section;
}

static void unused_tell(struct litellm *l, const char *path, struct slice owner, yyjson_val *v)
{
    const char *advice = *unused_mark(l, v) == UNUSED_SEEN ? "its value could not be imported"
                                                           : "no equivalent was imported";
    const enum litellm_section section = unused_judge(slice_str(path), &advice);
    const bool is_empty = (yyjson_is_ctn(v) || yyjson_is_str(v)) && yyjson_get_len(v) == 0;

    if (advice != NULL && (!is_empty || section == LITELLM_WIDER)) {
        litellm_report_setting(l, section, path, owner, advice);
    }
}

/* Whether the members of @v are reported one by one, instead of @v as a whole. */
static bool unused_is_opened(struct litellm *l, yyjson_val *v)
{
    const uint8_t *marks = unused_mark(l, v);
    size_t n = unused_span(v);

    for (size_t i = 0; yyjson_is_ctn(v) && i < n; i++) {
        if (marks[i] != UNUSED_UNREAD) {
            return true;
        }
    }
    return false;
}

/* JSON_DEPTH_MAX bounds the recursion. */
static void unused_walk(struct litellm *l, const char *path, struct slice owner, yyjson_val *v)
{
    struct arena *a = &l->arena;
    yyjson_val *key, *child;
    size_t i, n;

    if (litellm_is_taken(l, v) || yyjson_is_null(v)) {
        return;
    }
    /* These switches are off by default, and /model/info lists several for each deployment. */
    if (yyjson_is_false(v) && litellm_matches("*_params.use_* *_params.allow_* *_params.merge_* "
                                              "*.enable_tag_filtering *.store_* *.blocked "
                                              "model_info.*auto_router",
                                              slice_str(path))) {
        return;
    }
    if (!unused_is_opened(l, v)) {
        unused_tell(l, path, owner, v);
        return;
    }
    yyjson_obj_foreach(v, i, n, key, child)
    {
        const char *name = yyjson_get_str(key);
        unused_walk(l, arena_printf(a, "%.400s%s%.200s", path, *path != 0 ? "." : "", name), owner,
                    child);
    }
    yyjson_arr_foreach(v, i, n, child)
    {
        struct slice name = litellm_text(child, "model_name");
        name = name.n > 0 ? name : litellm_text(child, "guardrail_name");
        unused_walk(l,
                    name.n > 0 && strcmp(path, "model_list") == 0 ? ""
                    : name.n > 0 ? path
                                 : arena_printf(a, "%.400s[%zu]", path, i),
                    name.n > 0 ? name : owner, child);
    }
}

/* LiteLLM's dashboard saves settings in the database, where they override the configuration. */
static void unused_stored_settings(struct litellm *l)
{
    /* These restrictions are converted only if the configuration has them. */
    static const char converted[] =
        "*.max_end_user_budget* *.enforce_user_param *.user_header_* "
        "*.apply_user_budget_to_team_keys *.provider_budget_config *.turn_off_message_logging "
        "*.default_*_params *.upperbound_* *internal_user_budget*";

    LITELLM_EACH (row, litellm_at(l->tables, "LiteLLM_Config")) {
        const char *section = arena_strdup(&l->arena, litellm_text(row, "param_name"));
        yyjson_val *stored = litellm_json(l, row, "param_value"), *key, *v;
        size_t i, n;

        yyjson_obj_foreach(
            litellm_matches("*_settings environment_variables", slice_str(section)) ? stored : NULL,
            i, n, key, v)
        {
            const struct slice path = LITELLM_FORMAT(l, "%s.%s", section, yyjson_get_str(key));
            const char *advice = "";
            const enum litellm_section judged = unused_judge(path, &advice);
            const bool restricts = judged == LITELLM_WIDER || litellm_matches(converted, path);

            if ((yyjson_get_len(v) == 0 && !yyjson_is_bool(v)) ||
                yyjson_equals(v, litellm_at(l->config, path.p))) {
                continue;
            }
            if (judged == LITELLM_DIFFERENT && !restricts) {
                litellm_differs(l, path.p, SLICE(""), STORED);
            } else {
                litellm_report(l, restricts && !yyjson_is_false(v) ? LITELLM_WIDER : LITELLM_NOTE,
                               "setting", path, STORED);
            }
        }
    }
}

/* Every node serves /metrics. */
static void unused_take_metrics(struct litellm *l)
{
    yyjson_val *key, *list;
    size_t i, n;

    yyjson_obj_foreach(litellm_at(l->config, "litellm_settings"), i, n, key, list)
    {
        LITELLM_EACH (v, slice_glob(SLICE("*callback*"), json_slice(key)) ? list : NULL) {
            if (litellm_matches("prometheus prometheus_system", json_slice(v))) {
                (void)litellm_take(l, v);
                litellm_note(l, "the callback prometheus: /metrics has other metric names");
            }
        }
    }
}

void litellm_note_unused(struct litellm *l)
{
    static const char *const sections[] = {"", "general_settings", "litellm_settings",
                                           "router_settings", "environment_variables"};

    for (size_t i = 0; i < ARRAY_LEN(sections); i++) {
        (void)litellm_look(l, l->config, sections[i]);
    }
    unused_take_metrics(l);
    unused_walk(l, "", SLICE(""), l->config);
    unused_stored_settings(l);
}

/* Accounts for every value of the configuration. The converters mark what they import, and this
 * file adds a note for everything else. A note names the setting but never shows its value, which
 * may be a secret. */
#include "base/check.h"
#include "base/money.h"
#include "interop/litellm/database_i.h"

#define UNUSED_OWNERS_MAX 5 /* A note names this many deployments. */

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
#define NO_ROUTE  "no imported route uses it"
#define HAS_KEY   "used only for Azure deployments without an api_key"

/* Without these settings, requests are served that LiteLLM refused. */
static const char unused_restrictions[] =
    "*.allowed_params* general_settings.custom_auth general_settings.allowed_ips "
    "general_settings.allowed_routes "
    "general_settings.*max_parallel_requests general_settings.enforced_params "
    "general_settings.user_header_mappings[* "
    "litellm_settings.guardrails *.blocked_user_list *.banned_keywords_list *.tag_budget_config "
    "*.enable_tag_filtering "
    "*.max_budget litellm_params.default_api_key_?pm_limit";

/* Paths may be patterns. The advice is NULL for a setting that Quorate does not need. */
static const struct {
    const char *path, *advice;
} unused_known[] = {
    {"general_settings.*jwt*", "not imported; " LITELLM_HOOKS},
    {"general_settings.*oauth2*", "not imported; " LITELLM_HOOKS},
    {"general_settings.custom_*", "not imported; " LITELLM_HOOKS},
    {"mcp_servers.*.allowed_params*", "NOT enforced; restrict the tools with `argument_rules`"},
    {"mcp_servers.*.description", NULL},
    {"mcp_servers.*.spec_version", NULL},
    {"mcp_servers.*.mcp_info.description", NULL},
    {"mcp_servers.*.client_*", "give `user_oauth` the issuer and client, unless it may register"},
    {"mcp_servers.*.aws_*", "the server uses each node's AWS identity; or set its `api_key`"},
    {"search_tools", "search tools are not supported"},
    {"vector_store_registry", "vector stores are not supported"},
    {"environment_variables.*", "no imported setting uses it"},
    {"*.credential_info", NULL},
    {"credential_list*", "no imported deployment uses it"},
    {"*fallbacks*", "not imported, because it names no imported model or the route is full"},
    {"*.model_group_alias.*", "not imported, because its model is missing or its name is taken"},
    {"general_settings.database_*", NULL},
    {"general_settings.store_model_in_db", "for the models in the database, " LITELLM_SAVE_MODELS},
    {"general_settings.store_prompts_in_spend_logs",
     "not imported; set the teams' `record_content`"},
    {"*.maximum_spend_logs_retention_period", "not imported; set the teams' `record_keep`"},
    {"*.maximum_spend_logs_*", NULL},
    {"*.turn_off_message_logging", NULL},
    {"general_settings.user_header_*", "not imported; a key has one `user_header`"},
    {"general_settings.allowed_ips", "not imported; set `allowed_ips` on the keys"},
    {"general_settings.proxy_batch_write_at", NULL},
    {"*.enable_tag_filtering", "not imported; give targets a `when` (docs/guides/routing.md)"},
    {"*retry_policy", "a route's `retries` apply to all kinds of errors alike"},
    {"*.ssl_verify", "certificates are always verified; give the provider a `ca`"},
    {"*.cache_params.mode", "with default_off, nothing is cached, even if a request asks for it"},
    {"general_settings.alerting", "use `webhook` resources (docs/guides/alerts.md)"},
    {"general_settings.*max_parallel_requests", "use `concurrency` in a `limit` resource"},
    {"general_settings.pass_through_endpoints", "passthrough is only available for providers"},
    {"litellm_settings.guardrails", "use `guardrail` resources (docs/guides/guardrails.md)"},
    {"litellm_settings.cache_params.host", NULL},
    {"litellm_settings.cache_params.port", NULL},
    {"litellm_settings.cache_params.password", NULL},
    {"litellm_settings.enable_azure_ad_token_refresh", NULL},
    {"litellm_settings.set_verbose", NULL},
    {"litellm_settings.json_logs", NULL},
    {"litellm_settings.telemetry", NULL},
    {"*.cost_discount_config*",
     "not imported; expected a fraction up to 1, for an imported vendor"},
    {"*.cost_margin_config*",
     "not imported; only a global percentage becomes a rate card, for each "
     "imported team (docs/guides/negotiated-prices.md)"},
    {"*.saturation_check_cache_ttl", NULL},
    {"litellm_settings.callbacks*", CALLBACKS},
    {"litellm_settings.success_callback*", CALLBACKS},
    {"litellm_settings.failure_callback*", CALLBACKS},
    {"router_settings.redis_*", NULL},
    {"router_settings.enable_pre_call_checks", NULL},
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
    {"litellm_params.api_version", NULL},
    {"litellm_params.use_in_pass_through", NULL},
    {"litellm_params.stream_timeout", "the route's `timeouts` apply to streams too"},
    {"litellm_params.*cost*", "this price was not imported; edit the `model` resource"},
    {"model_info.*cost*", "this price was not imported; edit the `model` resource"},
    {"model_info.access_groups", "used only to expand the models of imported keys"},
    {"model_info.id", NULL},
    {"model_info.mode", NULL},
    {"model_info.description", NULL},
};

/* One setting that was not imported, with the deployments or guardrails that have it. */
struct unused_note {
    struct unused_note *next;
    const char *path, *owners;
    struct slice last_owner;
    unsigned n_owners;
    bool seen;
};
struct unused {
    struct litellm *l;
    struct strmap by_path;
    struct unused_note *notes, **last;
    struct slice owner;
};

static void unused_add(struct unused *u, const char *path, bool seen)
{
    struct unused_note *note = strmap_get(&u->by_path, slice_str(path));

    if (note == NULL) {
        note = arena_zalloc(&u->l->arena, sizeof *note);
        *note = (struct unused_note){.path = path, .owners = ""};
        (void)strmap_put(&u->by_path, slice_str(path), note);
        *u->last = note;
        u->last = &note->next;
    }
    note->seen = note->seen || seen;
    if (u->owner.n > 0 && !slice_eq(u->owner, note->last_owner) &&
        note->n_owners++ < UNUSED_OWNERS_MAX) {
        note->owners = arena_printf(&u->l->arena, "%s%s%.*s", note->owners,
                                    note->n_owners > 1 ? ", " : "", SLICE_FMT(u->owner));
    }
    note->last_owner = u->owner;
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
static void unused_walk(struct unused *u, const char *path, yyjson_val *v)
{
    struct arena *a = &u->l->arena;
    yyjson_val *key, *child;
    size_t i, n;

    if (litellm_is_taken(u->l, v) || yyjson_is_null(v)) {
        return;
    }
    /* These switches are off by default, and /model/info lists several for each deployment. */
    if (yyjson_is_false(v) && litellm_matches("*_params.use_* *_params.allow_* *_params.merge_* "
                                              "*.enable_tag_filtering *.store_* *.blocked",
                                              slice_str(path))) {
        return;
    }
    if (!unused_is_opened(u->l, v)) {
        unused_add(u, path, *unused_mark(u->l, v) == UNUSED_SEEN);
        return;
    }
    yyjson_obj_foreach(v, i, n, key, child)
    {
        const char *name = yyjson_get_str(key);
        unused_walk(u, arena_printf(a, "%.400s%s%.200s", path, *path != 0 ? "." : "", name), child);
    }
    yyjson_arr_foreach(v, i, n, child)
    {
        struct slice outer = u->owner, name = litellm_text(child, "model_name");
        name = name.n > 0 ? name : litellm_text(child, "guardrail_name");
        u->owner = name.n > 0 ? name : outer;
        unused_walk(u,
                    name.n > 0 && strcmp(path, "model_list") == 0 ? ""
                    : name.n > 0                                  ? path
                                 : arena_printf(a, "%.400s[%zu]", path, i),
                    child);
        u->owner = outer;
    }
}

static void unused_tell(struct litellm *l, const struct unused_note *note)
{
    const char *advice =
        note->seen ? "its value could not be imported" : "no equivalent was imported";
    const char *owners = "";
    unsigned more = note->n_owners > UNUSED_OWNERS_MAX ? note->n_owners - UNUSED_OWNERS_MAX : 0;

    for (size_t i = 0; i < ARRAY_LEN(unused_known); i++) {
        if (slice_glob(slice_str(unused_known[i].path), slice_str(note->path))) {
            advice = unused_known[i].advice;
            break;
        }
    }
    if (note->n_owners > 0) {
        owners = arena_printf(&l->arena, " (of %s%s)", note->owners,
                              more > 0 ? arena_printf(&l->arena, " and %u more", more) : "");
    }
    if (advice != NULL && litellm_matches(unused_restrictions, slice_str(note->path))) {
        litellm_wider(l, "%s%s: %s", note->path, owners, advice);
    } else if (advice != NULL) {
        litellm_note(l, "%s%s: %s", note->path, owners, advice);
    }
}

/* LiteLLM's dashboard saves settings in the database, where they override the configuration. */
static void unused_stored_settings(struct litellm *l)
{
    /* These restrictions are converted only if the configuration has them. */
    static const char converted[] =
        "*.max_end_user_budget* *.enforce_user_param *.user_header_* "
        "*.apply_user_budget_to_team_keys *.provider_budget_config *.turn_off_message_logging";

    LITELLM_EACH (row, litellm_at(l->tables, "LiteLLM_Config")) {
        const char *section = arena_strdup(&l->arena, litellm_text(row, "param_name"));
        yyjson_val *stored = litellm_json(l, row, "param_value"), *key, *v;
        size_t i, n;

        yyjson_obj_foreach(slice_ends(slice_str(section), SLICE("_settings")) ? stored : NULL, i, n,
                           key, v)
        {
            const struct slice path = LITELLM_FORMAT(l, "%s.%s", section, yyjson_get_str(key));
            const bool restricts =
                !yyjson_is_false(v) &&
                (litellm_matches(unused_restrictions, path) || litellm_matches(converted, path));
            if ((yyjson_get_len(v) > 0 || yyjson_is_bool(v)) &&
                !yyjson_equals(v, litellm_at(l->config, path.p))) {
                litellm_report(
                    l, restricts ? LITELLM_WIDER : LITELLM_NOTE, "setting", path,
                    "not imported from the database; copy its value into the configuration");
            }
        }
    }
}

void litellm_note_unused(struct litellm *l)
{
    static const char *const sections[] = {"", "general_settings", "litellm_settings",
                                           "router_settings", "environment_variables"};
    struct unused u = {.l = l, .last = &u.notes};

    for (size_t i = 0; i < ARRAY_LEN(sections); i++) {
        (void)litellm_look(l, l->config, sections[i]);
    }
    strmap_init(&u.by_path);
    unused_walk(&u, "", l->config);
    for (const struct unused_note *note = u.notes; note != NULL; note = note->next) {
        unused_tell(l, note);
    }
    strmap_deinit(&u.by_path);
    unused_stored_settings(l);
}

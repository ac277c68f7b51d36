/* Reports Python hooks and custom authentication. Their code is never read or run. */
#include "interop/litellm/database_i.h"

/* Those that `admit` decide who gets in, so without them more requests are served. */
static const struct {
    const char *path;
    bool admits;
} hooks_settings[] = {
    {"general_settings.custom_auth", true},
    {"general_settings.litellm_jwtauth.custom_validate", true},
    {"general_settings.custom_key_generate", false},
    {"general_settings.custom_key_update", false},
    {"general_settings.custom_key_policy", false},
    {"general_settings.custom_team_metadata_validate", false},
    {"general_settings.custom_sso", false},
    {"general_settings.custom_ui_sso_sign_in_handler", false},
    {"litellm_settings.callbacks", false},
    {"litellm_settings.success_callback", false},
    {"litellm_settings.failure_callback", false},
    {"litellm_settings.post_call_rules", false},
    {"litellm_settings.custom_provider_map", false},
    {"litellm_settings.audit_log_callbacks", false},
    {"router_settings.plugins", false},
};

/* A hook is named "module.object", and a built-in callback has no dot. */
static void hooks_report(struct litellm *l, const char *path, bool admits, yyjson_val *v)
{
    const struct slice name = json_slice(yyjson_is_obj(v) ? litellm_at(v, "custom_handler") : v);

    if (slice_find(name, '.') < name.n && !slice_starts(name, SLICE("os.environ/"))) {
        (void)litellm_take(l, v);
        litellm_report_setting(
            l, admits ? LITELLM_WIDER : LITELLM_DIFFERENT, path, SLICE(""),
            LITELLM_FORMAT(l, "the Python hook %.*s is not run; " LITELLM_HOOKS, SLICE_FMT(name))
                .p);
    }
}

void litellm_hooks(struct litellm *l)
{
    for (size_t i = 0; i < ARRAY_LEN(hooks_settings); i++) {
        const char *path = hooks_settings[i].path;
        yyjson_val *v = litellm_at(l->config, path);

        hooks_report(l, path, hooks_settings[i].admits, v);
        LITELLM_EACH (item, v) {
            hooks_report(l, path, hooks_settings[i].admits, item);
        }
    }
}

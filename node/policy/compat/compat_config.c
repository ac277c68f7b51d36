/* Reads Portkey's config, a route that the client defines inline:
 *
 *     {"strategy": {"mode": "fallback"},
 *      "targets": [{"provider": "@openai", "override_params": {"model": "gpt-5"}}, ...],
 *      "retry": {"attempts": 2}, "request_timeout": 9000}
 *
 * It can only choose among the models that the key may use. */
#include <string.h>

#include "base/check.h"
#include "node/policy/compat/compat.h"

#define CONFIG_DEPTH_MAX 4

static void config_route(struct compat_options *h, yyjson_val *config, unsigned depth);

/* Reports parameter overrides as ignored. Only a target's model override is supported. */
static void config_params(struct compat_options *h, yyjson_val *config, bool is_target)
{
    static const char *const names[] = {"override_params", "default_params", "drop_params"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        yyjson_val *params = yyjson_obj_get(config, names[i]);
        size_t taken = i == 0 && is_target && yyjson_obj_get(params, "model") != NULL ? 1 : 0;
        const char *name;
        if (yyjson_get_len(params) <= taken) {
            continue;
        }
        name = arena_join(h->arena, SLICE("x-portkey-config."), slice_str(names[i]));
        if (strstr(h->ignored, name) == NULL) {
            compat_ignore(h, name);
        }
    }
}

static void config_options(struct compat_options *h, yyjson_val *config)
{
    static const char *const guards[] = {"input_guardrails", "output_guardrails"};
    static const char *const safety[] = {"before_request_hooks", "after_request_hooks"};
    yyjson_val *cache = yyjson_obj_get(config, "cache");
    yyjson_val *attempts = yyjson_obj_get(yyjson_obj_get(config, "retry"), "attempts");
    yyjson_val *timeout = yyjson_obj_get(config, "request_timeout");

    for (size_t i = 0; i < ARRAY_LEN(guards); i++) {
        compat_add_guardrails(
            h, arena_join(h->arena, SLICE("x-portkey-config."), slice_str(guards[i])),
            yyjson_obj_get(config, guards[i]));
    }
    for (size_t i = 0; i < ARRAY_LEN(safety); i++) {
        if (yyjson_arr_size(yyjson_obj_get(config, safety[i])) > 0) {
            compat_reject(h, arena_join(h->arena, SLICE("x-portkey-config."), slice_str(safety[i])),
                          "this check is not available; use a guardrail instead");
        }
    }
    if (yyjson_obj_get(config, "custom_host") != NULL) {
        compat_reject(h, "x-portkey-config.custom_host",
                      "custom hosts are not supported; use a configured provider");
    }
    if (cache != NULL) {
        compat_ignore(h, "x-portkey-config.cache");
    }
    if (yyjson_is_uint(attempts) && yyjson_get_uint(attempts) <= 100) {
        h->retries = (int64_t)yyjson_get_uint(attempts);
    }
    if (yyjson_is_uint(timeout) && yyjson_get_uint(timeout) <= 86400000) {
        h->timeout_ms = yyjson_get_uint(timeout);
    }
}

/* Adds a target such as "openai/gpt-5", or "openai/" for the request's own model. */
static void config_target(struct compat_options *h, yyjson_val *target)
{
    struct slice provider = json_slice(yyjson_obj_get(target, "provider"));
    struct slice model =
        json_slice(yyjson_obj_get(yyjson_obj_get(target, "override_params"), "model"));
    yyjson_val *weight = yyjson_obj_get(target, "weight");
    double share = weight != NULL ? yyjson_get_num(weight) : 1;

    if (provider.n == 0) {
        provider = json_slice(yyjson_obj_get(target, "virtual_key"));
    }
    provider = provider.n > 0 && provider.p[0] == '@' ? slice_of(provider.p + 1, provider.n - 1)
                                                      : compat_vendor_name(provider);
    if (h->targets.n == COMPAT_NAMES_MAX || provider.n + model.n == 0) {
        compat_ignore(h, "x-portkey-config.targets");
        return;
    }
    h->weights[h->targets.n] = share > 0 && share < 1e6 ? (uint32_t)(share * 1000) : 0;
    h->targets.v[h->targets.n++] =
        provider.n == 0
            ? arena_slice(h->arena, model)
            : slice_str(arena_join(h->arena, slice_str(arena_join(h->arena, provider, SLICE("/"))),
                                   model));
    config_params(h, target, true);
    config_options(h, target);
}

static void config_route(struct compat_options *h, yyjson_val *config, unsigned depth)
{
    struct slice mode = json_slice(yyjson_obj_get(yyjson_obj_get(config, "strategy"), "mode"));
    yyjson_val *targets = yyjson_obj_get(config, "targets"), *target;
    size_t i, n;

    if (slice_eq(mode, SLICE("conditional")) || depth == CONFIG_DEPTH_MAX ||
        (depth > 0 && slice_eq(mode, SLICE("loadbalance")))) {
        compat_reject(h, "x-portkey-config.strategy",
                      "conditional, deeply nested and nested load-balanced configs need a route");
        return;
    }
    h->balanced = h->balanced || slice_eq(mode, SLICE("loadbalance"));
    yyjson_arr_foreach(targets, i, n, target)
    {
        if (yyjson_obj_get(target, "targets") != NULL) {
            config_route(h, target, depth + 1);
        } else {
            config_target(h, target);
        }
    }
    if (targets == NULL && (yyjson_obj_get(config, "provider") != NULL ||
                            yyjson_obj_get(config, "virtual_key") != NULL)) {
        config_target(h, config);
    } else {
        config_params(h, config, false);
        config_options(h, config);
    }
}

void compat_read_config(struct compat_options *h, struct slice value)
{
    yyjson_doc *doc;

    if (value.n == 0 || value.p[0] != '{') {
        compat_set_once(h, value, &h->route);
        return;
    }
    if (json_parse_loose(value, &doc) != 0) {
        compat_reject(h, "x-portkey-config", "the value is not valid JSON");
        return;
    }
    config_route(h, yyjson_doc_get_root(doc), 0);
    yyjson_doc_free(doc);
}

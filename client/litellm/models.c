/* Converts model_list. The deployments that share a model_name become one route. */
#include "base/check.h"
#include "base/crypto.h"
#include "base/money.h"
#include "client/litellm/litellm_i.h"

/* The default for max_output_tokens, because hard budgets need an upper bound. */
#define MODELS_OUTPUT_TOKENS 32768

struct deployment {
    struct slice name; /* The model_name, which clients request. */
    struct litellm_provider *provider;
    struct slice model; /* The model's name at the provider. */
    yyjson_val *params, *info;
};
struct deployments {
    struct deployment *of;
    size_t n;
};

static struct deployments models_read(struct litellm *l)
{
    yyjson_val *list = litellm_at(l->config, "model_list"), *item;
    struct deployments all = {NULL, 0};
    size_t i, n;

    yyjson_arr_foreach(list, i, n, item)
    /* Wildcards go first: their clients use the provider's name, so it must not become openai-2. */
    {
        struct slice model;
        if (slice_ends(litellm_text(item, "model_name"), SLICE("/*"))) {
            (void)litellm_provider_of(l, litellm_at(item, "litellm_params"), &model);
        }
    }
    all.of = arena_zalloc(&l->arena, (yyjson_arr_size(list) + 1) * sizeof *all.of);
    yyjson_arr_foreach(list, i, n, item)
    {
        struct deployment d = {.name = litellm_text(item, "model_name"),
                               .params = litellm_at(item, "litellm_params"),
                               .info = litellm_at(item, "model_info")};
        d.provider = litellm_provider_of(l, d.params, &d.model);
        if (d.name.n > 0) {
            all.of[all.n++] = d;
        }
    }
    return all;
}

/* --- prices --- */

static struct slice models_param(const struct deployment *d, const char *key)
{
    struct slice text = litellm_text(d->params, key);

    return text.n > 0 ? text : litellm_text(d->info, key);
}

/* Writes a price per token as a price per million tokens. */
static bool models_put_price(struct jsonw *w, const char *key, struct slice text)
{
    char out[AMOUNT_TEXT_BYTES];
    i128 v;

    if (amount_parse_number(text, 12, &v) != 0 || v < 0) {
        return false;
    }
    jsonw_key(w, key);
    jsonw_raw(w, slice_str(amount_text(v, 6, out)));
    return true;
}

/* An Azure deployment can have any name. Its base_model, such as "azure/gpt-4o", gives the
 * price. */
static void models_same_as(struct litellm *l, const struct deployment *d, struct slice name)
{
    struct slice base = litellm_text(d->info, "base_model");

    if (base.n == 0 || slice_eq(base, d->model) || strmap_put(&l->taken, name, l) != NULL) {
        return;
    }
    if (slice_find(base, '/') == base.n) {
        base = slice_str(arena_printf(&l->arena, "%s/%.*s", d->provider->vendor, SLICE_FMT(base)));
    }
    (void)litellm_open(l, KIND_MODEL, name);
    jsonw_kslice(&l->out, "same_as", base);
    litellm_close(l);
}

static void models_price(struct litellm *l, const struct deployment *d)
{
    static const char *const prices[][2] = {
        {"cache_read_input_token_cost", "cache_read_usd_per_mtok"},
        {"cache_creation_input_token_cost", "cache_write_usd_per_mtok"}};
    struct slice input = models_param(d, "input_cost_per_token");
    struct slice output = models_param(d, "output_cost_per_token");
    struct slice name = slice_str(
        arena_printf(&l->arena, "%.*s/%.*s", SLICE_FMT(d->provider->name), SLICE_FMT(d->model)));
    struct jsonw *w;
    uint64_t n;

    if (input.n + output.n == 0 && d->provider->vendor[0] != 0) {
        models_same_as(l, d, name); /* Without a base_model, the built-in price applies. */
        return;
    }
    if (input.n + output.n == 0 && strmap_get(&l->taken, name) == NULL) {
        litellm_note(l,
                     "model %.*s: imported with a price of 0, as in LiteLLM, and at most %d output "
                     "tokens; edit its `model` resource to change that",
                     SLICE_FMT(name), MODELS_OUTPUT_TOKENS);
    }
    if (strmap_put(&l->taken, name, l) != NULL) {
        return;
    }
    w = litellm_open(l, KIND_MODEL, name);
    if (!models_put_price(w, "input_usd_per_mtok", input)) {
        jsonw_ki64(w, "input_usd_per_mtok", 0);
    }
    if (!models_put_price(w, "output_usd_per_mtok", output)) {
        jsonw_ki64(w, "output_usd_per_mtok", 0);
    }
    for (size_t i = 0; i < ARRAY_LEN(prices); i++) {
        (void)models_put_price(w, prices[i][1], models_param(d, prices[i][0]));
    }
    if (scan_u64(models_param(d, "max_input_tokens"), INT32_MAX, &n) == 0 && n > 0) {
        jsonw_ku64(w, "max_input_tokens", n);
    }
    if (scan_u64(models_param(d, "max_output_tokens"), INT32_MAX, &n) != 0 || n == 0) {
        n = MODELS_OUTPUT_TOKENS;
    }
    jsonw_ku64(w, "max_output_tokens", n);
    if (d->provider->vendor[0] == 0) {
        jsonw_kbool(w, "reasoning_bounded", true);
    }
    litellm_close(l);
}

/* --- routes --- */

static struct slice models_sanitize_name(struct litellm *l, struct slice model)
{
    char *text = arena_strdup(&l->arena, model);

    for (char *c = text; *c != 0; c++) {
        bool plain = (*c >= 'a' && *c <= 'z') || (*c >= 'A' && *c <= 'Z') ||
                     (*c >= '0' && *c <= '9') || strchr("._-/:@+", *c) != NULL;
        *c = plain ? *c : '-';
    }
    return slice_of(text, model.n < NAME_BYTES_MAX ? model.n : NAME_BYTES_MAX);
}

struct slice litellm_route_name(struct litellm *l, struct slice model)
{
    struct slice name = models_sanitize_name(l, model);
    uint8_t hash[SHA256_BYTES];
    char hex[2 * SHA256_BYTES + 1];
    yyjson_val *item;
    size_t i, n;

    if (slice_eq(name, model)) {
        return name;
    }
    yyjson_arr_foreach(litellm_at(l->config, "model_list"), i, n, item)
    /* Names such as "GPT 4" and "GPT-4" collide once they are sanitized, so a hash is appended. */
    {
        struct slice other = litellm_text(item, "model_name");
        if (!slice_eq(other, model) && slice_eq(models_sanitize_name(l, other), name)) {
            crypto_sha256(model, hash);
            hex_encode(hash, sizeof hash, hex);
            name.n = name.n < NAME_BYTES_MAX - 7 ? name.n : NAME_BYTES_MAX - 7;
            return slice_str(arena_printf(&l->arena, "%.*s-%.6s", SLICE_FMT(name), hex));
        }
    }
    return name;
}

/* Returns a setting from router_settings, or else from litellm_settings. */
static yyjson_val *models_setting(struct litellm *l, const char *key)
{
    yyjson_val *v = yyjson_obj_get(litellm_at(l->config, "router_settings"), key);

    return v != NULL ? v : yyjson_obj_get(litellm_at(l->config, "litellm_settings"), key);
}

/* Returns the fallbacks of @name from [{"gpt-4o": ["claude"]}], or else the default fallbacks. */
static yyjson_val *models_fallbacks(struct litellm *l, struct slice name)
{
    yyjson_val *list = models_setting(l, "fallbacks"), *item, *found;
    size_t i, n;

    yyjson_arr_foreach(list, i, n, item)
    {
        found = yyjson_obj_getn(item, name.p, name.n);
        if (found != NULL) {
            return found;
        }
    }
    return models_setting(l, "default_fallbacks");
}

/* Returns the weight in thousandths. The default is 1000. */
static uint64_t models_weight(const struct deployment *d)
{
    i128 v;

    if (amount_parse_number(litellm_text(d->params, "weight"), 3, &v) != 0 || v < 0) {
        return 1000;
    }
    return v < 1000000000 ? (uint64_t)v : 1000000000;
}

/* Weights must be integers. If one in a route is fractional, all of them are written in
 * thousandths. */
static void models_add_target(struct jsonw *w, const struct deployments *all,
                              const struct deployment *d)
{
    uint64_t weight = models_weight(d);
    bool whole = true;

    for (size_t i = 0; i < all->n; i++) {
        whole = whole &&
                (!slice_eq(all->of[i].name, d->name) || models_weight(&all->of[i]) % 1000 == 0);
    }
    weight = whole ? weight / 1000 : weight < 1000000 ? weight : 1000000;
    jsonw_obj(w);
    jsonw_kslice(w, "provider", d->provider->name);
    jsonw_kslice(w, "model", d->model);
    if (weight != 1) {
        jsonw_ku64(w, "weight", weight);
    }
    jsonw_obj_end(w);
}

/* Writes the deployments of @name, sorted by `order`, and returns how many it wrote. */
static size_t models_add_targets(struct jsonw *w, const struct deployments *all, struct slice name,
                                 size_t room)
{
    uint64_t order, next = 0, at = 0;
    size_t n = 0;

    while (next != UINT64_MAX) {
        at = next;
        next = UINT64_MAX;
        for (size_t i = 0; i < all->n; i++) {
            const struct deployment *d = &all->of[i];
            if (d->provider == NULL || !slice_eq(d->name, name)) {
                continue;
            }
            if (scan_u64(litellm_text(d->params, "order"), 1000, &order) != 0) {
                order = 1001;
            }
            if (order == at && n < room) {
                models_add_target(w, all, d);
                n++;
            } else if (order > at && order < next) {
                next = order;
            }
        }
    }
    return n;
}

static bool models_has(const struct deployments *all, struct slice name)
{
    for (size_t i = 0; i < all->n; i++) {
        if (all->of[i].provider != NULL && slice_eq(all->of[i].name, name)) {
            return true;
        }
    }
    return false;
}

static void models_add_fallbacks(struct litellm *l, struct jsonw *w, const struct deployments *all,
                                 struct slice name, size_t room)
{
    yyjson_val *list = models_fallbacks(l, name), *item;
    size_t i, n;
    bool begun = false;

    yyjson_arr_foreach(list, i, n, item)
    {
        struct slice other = json_slice(item);
        if (other.n == 0 || slice_eq(other, name) || !models_has(all, other) || room == 0) {
            continue;
        }
        if (!begun) {
            jsonw_key(w, "fallbacks");
            jsonw_arr(w);
            begun = true;
        }
        room -= models_add_targets(w, all, other, room);
    }
    if (begun) {
        jsonw_arr_end(w);
    }
}

static void models_add_lists(struct litellm *l, struct jsonw *w, const struct deployments *all,
                             struct slice name)
{
    size_t n;

    jsonw_key(w, "targets");
    jsonw_arr(w);
    n = models_add_targets(w, all, name, ROUTE_TARGETS_MAX);
    jsonw_arr_end(w);
    models_add_fallbacks(l, w, all, name, ROUTE_PLAN_MAX - n);
}

static bool models_is_ordered(const struct deployments *all, struct slice name)
{
    for (size_t i = 0; i < all->n; i++) {
        if (slice_eq(all->of[i].name, name) && litellm_text(all->of[i].params, "order").n > 0) {
            return true;
        }
    }
    return false;
}

/* Parses a number of seconds, which may be written as "600.0". */
static bool models_seconds(yyjson_val *v, uint64_t *ret)
{
    i128 ms;

    if (amount_parse_number(field_text(v), 3, &ms) != 0 || ms < 1 || ms > 86400000) {
        return false;
    }
    *ret = (uint64_t)(ms + 999) / 1000;
    return true;
}

static void models_add_rules(struct litellm *l, struct jsonw *w, const struct deployments *all,
                             struct slice name)
{
    static const char *const strategies[][2] = {{"least-busy", "least_busy"},
                                                {"latency-based-routing", "latency"},
                                                {"usage-based-routing", "headroom"},
                                                {"usage-based-routing-v2", "headroom"},
                                                {"cost-based-routing", "cost"}};
    struct slice strategy = field_text(models_setting(l, "routing_strategy"));
    yyjson_val *timeout = models_setting(l, "timeout");
    uint64_t n;

    if (models_is_ordered(all, name)) {
        jsonw_kstr(w, "strategy", "priority");
    }
    for (size_t i = 0; i < ARRAY_LEN(strategies) && !models_is_ordered(all, name); i++) {
        if (slice_eq(strategy, slice_str(strategies[i][0]))) {
            jsonw_kstr(w, "strategy", strategies[i][1]);
        }
    }
    if (scan_u64(field_text(models_setting(l, "num_retries")), ROUTE_RETRIES_MAX, &n) == 0) {
        jsonw_key(w, "retries");
        jsonw_obj(w);
        jsonw_ku64(w, "max", n);
        jsonw_obj_end(w);
    }
    if (models_seconds(timeout != NULL ? timeout : models_setting(l, "request_timeout"), &n)) {
        jsonw_key(w, "timeouts");
        jsonw_obj(w);
        jsonw_kstr(w, "first_byte", arena_printf(&l->arena, "%us", (unsigned)n));
        jsonw_obj_end(w);
    }
    if (yyjson_is_true(litellm_at(l->config, "litellm_settings.drop_params"))) {
        jsonw_kstr(w, "unsupported", "drop");
    }
    if (models_setting(l, "content_policy_fallbacks") != NULL) {
        jsonw_kstr(w, "filtered", "next");
    }
    if (yyjson_is_true(litellm_at(l->config, "litellm_settings.cache"))) {
        jsonw_key(w, "cache");
        jsonw_obj(w);
        if (models_seconds(litellm_at(l->config, "litellm_settings.cache_params.ttl"), &n)) {
            jsonw_kstr(w, "ttl", arena_printf(&l->arena, "%us", (unsigned)n));
        }
        jsonw_obj_end(w);
    }
}

/* Returns whether the model_name is already provider/model ("groq/llama-3"), which needs no
 * route. */
static bool models_is_direct(const struct deployment *d)
{
    size_t slash = slice_find(d->name, '/');

    return slash < d->name.n && slice_eq(slice_of(d->name.p, slash), d->provider->name) &&
           slice_eq(slice_of(d->name.p + slash + 1, d->name.n - slash - 1), d->model);
}

/* Returns true only the first time, so that each name gets one route. */
static bool models_is_new(struct litellm *l, struct slice name)
{
    return litellm_first_time(l, slice_str(arena_printf(&l->arena, "route %.*s", SLICE_FMT(name))));
}

static void models_route(struct litellm *l, const struct deployments *all, size_t at)
{
    const struct deployment *d = &all->of[at];
    struct slice name = litellm_route_name(l, d->name);
    struct jsonw *w;

    if (!models_has(all, d->name) || !models_is_new(l, d->name)) {
        return;
    }
    if (slice_find(d->name, '*') < d->name.n) {
        if (d->provider == NULL || !models_is_direct(d)) {
            litellm_note(l, "model_name %.*s: clients must request %.*s/MODEL instead",
                         SLICE_FMT(d->name),
                         SLICE_FMT(d->provider != NULL ? d->provider->name : SLICE("PROVIDER")));
        }
        return;
    }
    if (d->provider != NULL && models_is_direct(d)) {
        return;
    }
    if (!slice_eq(name, d->name)) {
        litellm_note(l, "model_name %.*s: the route is named %.*s; clients must request that name",
                     SLICE_FMT(d->name), SLICE_FMT(name));
    }
    w = litellm_open(l, KIND_ROUTE, name);
    models_add_lists(l, w, all, d->name);
    models_add_rules(l, w, all, d->name);
    litellm_close(l);
}

/* Converts aliases, written as {"gpt-4": "gpt-4o"} or {"gpt-4": {"model": "gpt-4o"}}. */
static void models_aliases(struct litellm *l, const struct deployments *all)
{
    yyjson_val *aliases = models_setting(l, "model_group_alias"), *key, *value;
    size_t i, n;

    yyjson_obj_foreach(aliases, i, n, key, value)
    {
        struct slice of = yyjson_is_obj(value) ? litellm_text(value, "model") : json_slice(value);
        struct slice name = json_slice(key);
        struct jsonw *w;
        if (!models_has(all, of) || !models_is_new(l, name)) {
            continue;
        }
        w = litellm_open(l, KIND_ROUTE, litellm_route_name(l, name));
        models_add_lists(l, w, all, of);
        models_add_rules(l, w, all, of);
        litellm_close(l);
    }
}

/* Converts the budget and rate limits of a deployment. */
static void models_limits(struct litellm *l, const struct deployment *d)
{
    const struct litellm_match m = {{{"provider", d->provider->name}, {"model", d->model}}};
    const struct litellm_limits b = {
        .max_budget = litellm_text(d->params, "max_budget"),
        .duration = litellm_text(d->params, "budget_duration"),
        .rpm = litellm_text(d->params, "rpm"),
        .tpm = litellm_text(d->params, "tpm"),
        .parallel = litellm_text(d->params, "max_parallel_requests"),
    };
    const char *owner =
        arena_printf(&l->arena, "%.*s-%.*s", SLICE_FMT(d->provider->name), SLICE_FMT(d->model));

    litellm_add_limits(l, slice_str(owner), &m, &b);
}

void litellm_models(struct litellm *l)
{
    struct deployments all = models_read(l);

    for (size_t i = 0; i < all.n; i++) {
        if (all.of[i].provider != NULL) {
            models_price(l, &all.of[i]);
        }
    }
    for (size_t i = 0; i < all.n; i++) {
        models_route(l, &all, i);
    }
    models_aliases(l, &all);
    for (size_t i = 0; i < all.n; i++) {
        if (all.of[i].provider != NULL && slice_find(all.of[i].model, '*') == all.of[i].model.n) {
            models_limits(l, &all.of[i]);
        }
    }
}

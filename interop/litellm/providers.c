/* Converts litellm_params to providers. Deployments with the same vendor, URL and credential share
 * one provider. */
#include "base/check.h"
#include "base/crypto.h"
#include "base/text/split.h"
#include "interop/litellm/litellm_i.h"

#define PROVIDER_HEADERS_BYTES_MAX (1u << 20)

/* Vendors whose name or default key variable differs in LiteLLM. Any other vendor has the same
 * name, and its variable is NAME_API_KEY. */
static const struct {
    const char *theirs, *ours, *variable;
} provider_vendors[] = {
    {"azure_ai", "azure", "AZURE_AI_API_KEY"},
    {"azure_text", "azure", "AZURE_API_KEY"},
    {"cohere_chat", "cohere", "COHERE_API_KEY"},
    {"dashscope", "alibaba", "DASHSCOPE_API_KEY"},
    {"fireworks_ai", "fireworks", "FIREWORKS_API_KEY"},
    {"nvidia_nim", "nvidia", "NVIDIA_NIM_API_KEY"},
    {"perplexity", "perplexity", "PERPLEXITYAI_API_KEY"},
    {"text-completion-openai", "openai", "OPENAI_API_KEY"},
    {"together_ai", "together", "TOGETHERAI_API_KEY"},
    {"vertex_ai_beta", "vertex", ""},
    /* Self-hosted, OpenAI-compatible servers. */
    {"custom_openai", "", ""},
    {"hosted_vllm", "", "HOSTED_VLLM_API_KEY"},
    {"litellm_proxy", "", "LITELLM_PROXY_API_KEY"},
    {"llamafile", "", ""},
    {"lm_studio", "", ""},
    {"ollama", "", ""},
    {"ollama_chat", "", ""},
    {"openai_like", "", ""},
    {"text-completion-codestral", "mistral", "CODESTRAL_API_KEY"},
    {"xinference", "", ""},
};

struct provider_params {  /* The provider settings of one deployment. */
    struct slice theirs;  /* LiteLLM's name for the vendor. */
    const char *ours;     /* A name in vendor.def, or "" for a self-hosted server. */
    const char *variable; /* The default variable for the API key. */
    struct slice model;
    struct slice base;    /* The base URL, or "" for the vendor's default. */
    struct slice key;     /* The API key as configured, possibly "os.environ/X". */
    struct slice region;  /* The AWS region. */
    const char *identity; /* The cloud whose default credential chain is used, or "". */
    struct slice headers; /* A JSON object, or "". */
    struct slice secret;  /* The part of a combined `key` that is secret, as configured. */
};

static bool provider_row(struct slice theirs, struct provider_params *a)
{
    const struct vendor *v;

    for (size_t i = 0; i < ARRAY_LEN(provider_vendors); i++) {
        if (slice_eq(theirs, slice_str(provider_vendors[i].theirs))) {
            a->ours = provider_vendors[i].ours;
            a->variable = provider_vendors[i].variable;
            return true;
        }
    }
    v = vendor_find(theirs);
    a->ours = v != NULL ? v->name : "";
    a->variable = NULL;
    return v != NULL;
}

struct slice litellm_guess_vendor(struct slice model)
{
    static const char *const known[][2] = {
        {"claude", "anthropic"}, {"gpt-", "openai"},    {"o1", "openai"},
        {"o3", "openai"},        {"o4", "openai"},      {"text-embedding-", "openai"},
        {"dall-e", "openai"},    {"whisper", "openai"}, {"tts-", "openai"},
        {"ft:gpt", "openai"},    {"chatgpt", "openai"}, {"omni-moderation", "openai"},
        {"command", "cohere"},   {"gemini", "gemini"},  {"codex", "openai"}};

    for (size_t i = 0; i < ARRAY_LEN(known); i++) {
        if (slice_starts(model, slice_str(known[i][0]))) {
            return slice_str(known[i][1]);
        }
    }
    return SLICE("");
}

/* Strips a prefix that selects an API, such as "converse/" in "converse/us.anthropic.claude". */
static struct slice provider_model(struct slice model)
{
    static const char *const prefixes[] = {"converse/", "invoke/",   "responses/",
                                           "chat/",     "o_series/", "gpt5_series/"};

    for (size_t i = 0; i < ARRAY_LEN(prefixes); i++) {
        if (slice_starts(model, slice_str(prefixes[i]))) {
            return slice_of(model.p + strlen(prefixes[i]), model.n - strlen(prefixes[i]));
        }
    }
    return model;
}

/* Returns a member of the deployment, or else of the credential that it names. */
static struct slice provider_text(struct litellm *l, yyjson_val *params, const char *key)
{
    struct slice text = litellm_take_text(l, params, key), name;
    yyjson_val *one;
    size_t i, n;

    if (text.n > 0) {
        return text;
    }
    name = litellm_text(params, "litellm_credential_name");
    yyjson_arr_foreach(litellm_at(l->config, "credential_list"), i, n, one)
    {
        if (name.n > 0 && slice_eq(litellm_text(one, "credential_name"), name)) {
            (void)litellm_take_text(l, params, "litellm_credential_name");
            (void)litellm_take_text(l, one, "credential_name");
            return litellm_take_text(l, litellm_look(l, one, "credential_values"), key);
        }
    }
    return SLICE("");
}

static struct slice provider_cut(struct slice url, const char *const *tails, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        while (slice_ends(url, SLICE("/"))) {
            url.n--;
        }
        if (slice_ends(url, slice_str(tails[i]))) {
            url.n -= strlen(tails[i]);
        }
    }
    return url;
}

static bool provider_is(const struct provider_params *a, const char *vendor)
{
    return strcmp(a->ours, vendor) == 0;
}

/* Resolves @text. If it names an unset variable, adds a note and returns "". */
static struct slice provider_value(struct litellm *l, struct slice text)
{
    struct slice unset, value = litellm_resolve(l, text, &unset);

    if (unset.n > 0 && value.n == 0 && litellm_first_time(l, text)) {
        litellm_note(
            l, "the variable %.*s is not set, so its value is missing; set it and import again",
            SLICE_FMT(unset));
    }
    return value;
}

/* Returns a member of the deployment, or else the variable that LiteLLM reads in its place. */
static struct slice provider_setting(struct litellm *l, yyjson_val *params, const char *key,
                                     const char *variable)
{
    struct slice text = provider_text(l, params, key), unset;

    if (text.n > 0 || variable == NULL) {
        return provider_value(l, text);
    }
    return litellm_resolve(l, slice_str(arena_printf(&l->arena, "os.environ/%s", variable)),
                           &unset);
}

/* "together_ai", "_API_KEY" -> TOGETHER_AI_API_KEY */
static const char *provider_variable(struct litellm *l, struct slice theirs, const char *tail)
{
    char *text = arena_printf(&l->arena, "%.*s%s", SLICE_FMT(theirs), tail);

    for (char *c = text; *c != 0; c++) {
        *c = (char)(*c >= 'a' && *c <= 'z' ? *c - 'a' + 'A' : *c);
        *c = (*c >= 'A' && *c <= 'Z') || (*c >= '0' && *c <= '9') ? *c : '_';
    }
    return text;
}

/* A variable such as OPENAI_API_BASE overrides the vendor's default URL. Returns a reference to it,
 * or "" if it is not set. */
static struct slice provider_default_base(struct litellm *l, const struct provider_params *a)
{
    struct slice theirs = slice_eq(a->theirs, SLICE("ollama_chat")) ? SLICE("ollama") : a->theirs;
    const char *name = provider_variable(l, theirs, "_API_BASE");

    if (provider_setting(l, NULL, "", name).n == 0 &&
        (provider_is(a, "openai") || provider_is(a, "anthropic"))) {
        name = provider_variable(l, slice_str(a->ours), "_BASE_URL");
    }
    return slice_str(provider_setting(l, NULL, "", name).n > 0
                         ? arena_printf(&l->arena, "os.environ/%s", name)
                         : "");
}

static void provider_bedrock(struct litellm *l, yyjson_val *params, struct provider_params *a)
{
    struct slice id = provider_text(l, params, "aws_access_key_id");
    struct slice endpoint =
        provider_setting(l, params, "aws_bedrock_runtime_endpoint", "AWS_BEDROCK_RUNTIME_ENDPOINT");

    a->region = provider_setting(l, params, "aws_region_name", "AWS_REGION_NAME");
    a->region = a->region.n > 0 ? a->region : provider_setting(l, NULL, "", "AWS_REGION");
    if (a->region.n == 0) {
        a->region = SLICE("us-east-1");
        if (litellm_first_time(l, SLICE("aws region"))) {
            litellm_note(l, "provider bedrock: no region is configured, so us-east-1 is used");
        }
    }
    a->base = a->base.n > 0 ? a->base : endpoint;
    if (a->base.n == 0) {
        a->base = slice_str(arena_printf(&l->arena, "https://bedrock-runtime.%.*s.amazonaws.com",
                                         SLICE_FMT(a->region)));
    }
    if (a->key.n == 0 && id.n > 0 && !slice_eq(id, SLICE("os.environ/AWS_ACCESS_KEY_ID"))) {
        struct slice secret = provider_setting(l, params, "aws_secret_access_key", NULL);
        struct slice session = provider_setting(l, params, "aws_session_token", NULL);
        id = provider_value(l, id);
        if (id.n > 0 && secret.n > 0) {
            a->key = slice_str(arena_printf(&l->arena, "%.*s:%.*s%s%.*s", SLICE_FMT(id),
                                            SLICE_FMT(secret), session.n > 0 ? ":" : "",
                                            SLICE_FMT(session)));
            a->secret = provider_text(l, params, "aws_secret_access_key");
            if (!slice_starts(a->secret, SLICE("os.environ/"))) {
                a->secret = provider_text(l, params, "aws_session_token");
            }
            a->key = litellm_combined_key(l, a->key, a->secret, "ID:SECRET or ID:SECRET:SESSION");
        }
    }
    if (slice_eq(id, SLICE("os.environ/AWS_ACCESS_KEY_ID")) &&
        yyjson_equals_str(litellm_at(params, "aws_secret_access_key"),
                          "os.environ/AWS_SECRET_ACCESS_KEY")) {
        (void)litellm_take_text(l, params, "aws_secret_access_key"); /* `identity` reads it. */
    }
    if (a->key.n == 0 && provider_setting(l, NULL, "", "AWS_BEARER_TOKEN_BEDROCK").n > 0) {
        a->key = SLICE("os.environ/AWS_BEARER_TOKEN_BEDROCK");
    }
    a->identity = a->key.n == 0 ? "aws" : "";
}

/* Returns the end of the URL at which Vertex AI serves @model, or NULL. */
static const char *provider_vertex_api(struct slice model)
{
    static const char *const apis[][2] = {{"claude*", "publishers/anthropic"},
                                          {"gemini*", "publishers/google"},
                                          {"text-*embedding*", "publishers/google"},
                                          {"mistral*", "publishers/mistralai"},
                                          {"codestral*", "publishers/mistralai"},
                                          {"*-maas", "endpoints/openapi"},
                                          {"qwen*", "endpoints/openapi"}};

    for (size_t i = 0; i < ARRAY_LEN(apis); i++) {
        if (slice_glob(slice_str(apis[i][0]), model)) {
            return apis[i][1];
        }
    }
    return NULL;
}

/* The URL stays "" for unknown models, and without a project. */
static void provider_vertex(struct litellm *l, yyjson_val *params, struct provider_params *a)
{
    struct slice project = provider_setting(l, params, "vertex_ai_project", NULL);
    struct slice place = provider_setting(l, params, "vertex_ai_location", NULL), host = a->base;
    struct slice account = provider_setting(l, params, "vertex_credentials", NULL);
    const char *api = provider_vertex_api(a->model);

    if (slice_starts(a->model, SLICE("mistralai/"))) {
        (void)split_next(&a->model, '/');
    }
    project =
        project.n > 0 ? project : provider_setting(l, params, "vertex_project", "VERTEXAI_PROJECT");
    place =
        place.n > 0 ? place : provider_setting(l, params, "vertex_location", "VERTEXAI_LOCATION");
    place = place.n > 0 ? place : SLICE("us-central1");
    if (host.n == 0) {
        host = slice_eq(place, SLICE("global"))
                   ? SLICE("https://aiplatform.googleapis.com")
                   : slice_str(arena_printf(&l->arena, "https://%.*s-aiplatform.googleapis.com",
                                            SLICE_FMT(place)));
    }
    if (slice_search(host, SLICE("/publishers/")) < host.n) {
        a->base = slice_of(host.p, slice_search(host, SLICE("/models/")));
    } else if (project.n > 0 && api != NULL) {
        host.n -= slice_ends(host, SLICE("/v1")) ? 3 : 0;
        a->base =
            slice_str(arena_printf(&l->arena, "%.*s/v1/projects/%.*s/locations/%.*s/%s",
                                   SLICE_FMT(host), SLICE_FMT(project), SLICE_FMT(place), api));
    } else {
        a->base = SLICE("");
    }
    if (slice_starts(slice_trim(account), SLICE("{"))) {
        a->key = slice_trim(provider_text(l, params, "vertex_credentials"));
    } else if (account.n > 0 && litellm_first_time(l, SLICE("vertex file"))) {
        litellm_note(
            l, "vertex_credentials: set GOOGLE_APPLICATION_CREDENTIALS to this file on each node");
    }
    a->identity = a->key.n == 0 ? "google" : "";
}

/* Configures Microsoft Entra for a deployment without a key. Nodes read Azure's standard variables
 * themselves; other settings become the JSON that `az ad sp create-for-rbac` prints. Returns false
 * if the deployment uses an API key after all. */
static bool provider_entra(struct litellm *l, yyjson_val *params, struct provider_params *a,
                           const char *key_variable)
{
    static const char *const parts[][3] = {
        {"tenant_id", "AZURE_TENANT_ID", "tenantId"},
        {"client_id", "AZURE_CLIENT_ID", "clientId"},
        {"client_secret", "AZURE_CLIENT_SECRET", "clientSecret"}};
    bool uses_entra = provider_setting(l, NULL, "", key_variable).n == 0 &&
                      (litellm_take_flag(l, litellm_setting(l, "enable_azure_ad_token_refresh")) ||
                       provider_setting(l, NULL, "", "AZURE_CLIENT_SECRET").n > 0);
    bool own = false, complete = true;
    struct jsonw w;
    struct buf out;

    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        struct slice text = provider_text(l, params, parts[i][0]);
        uses_entra = uses_entra || text.n > 0;
        own = own ||
              (text.n > 0 &&
               !slice_eq(text, slice_str(arena_printf(&l->arena, "os.environ/%s", parts[i][1]))));
    }
    buf_init(&out, PROVIDER_HEADERS_BYTES_MAX);
    jsonw_init(&w, &out);
    jsonw_obj(&w);
    for (size_t i = 0; own && i < ARRAY_LEN(parts); i++) {
        struct slice value = provider_setting(l, params, parts[i][0], parts[i][1]);
        complete = complete && value.n > 0;
        jsonw_kslice(&w, parts[i][2], value);
    }
    jsonw_obj_end(&w);
    if (own && complete) {
        a->secret = provider_text(l, params, "client_secret");
        a->secret = a->secret.n > 0 ? a->secret : SLICE("os.environ/AZURE_CLIENT_SECRET");
        a->key = litellm_combined_key(l, arena_slice(&l->arena, buf_slice(&out)), a->secret,
                                      "a JSON object with tenantId, clientId and clientSecret");
    } else if (uses_entra) {
        a->identity = "azure";
    }
    buf_deinit(&out);
    return uses_entra;
}

static struct slice provider_headers(struct litellm *l, yyjson_val *params)
{
    struct slice organization = provider_setting(l, params, "organization", NULL), text;
    yyjson_val *key, *value;
    struct jsonw w;
    struct buf out;
    size_t i, n;

    buf_init(&out, PROVIDER_HEADERS_BYTES_MAX);
    jsonw_init(&w, &out);
    jsonw_obj(&w);
    litellm_put(&w, "OpenAI-Organization", organization);
    yyjson_obj_foreach(litellm_look(l, params, "extra_headers"), i, n, key, value)
    {
        text = litellm_take_text(l, value, "");
        if (provider_value(l, text).n > 0) {
            litellm_put(&w, yyjson_get_str(key), litellm_public(l, json_slice(key), text));
        }
    }
    jsonw_obj_end(&w);
    text = out.n > 2 && !out.full ? arena_slice(&l->arena, buf_slice(&out)) : SLICE("");
    buf_deinit(&out);
    return text;
}

/* Fills in LiteLLM's defaults, so that equivalent deployments share one provider. */
static void provider_complete(struct litellm *l, yyjson_val *params, struct provider_params *a)
{
    static const char *const tails[] = {"/chat/completions", "/v1/messages", "/v1"};
    const char *variable = a->variable != NULL && a->variable[0] != 0
                               ? a->variable
                               : provider_variable(l, a->theirs, "_API_KEY");

    a->base = provider_cut(a->base, tails, provider_is(a, "anthropic") ? 3 : 1);
    a->headers = provider_headers(l, params);
    if (provider_is(a, "bedrock")) {
        provider_bedrock(l, params, a);
    } else if (provider_is(a, "vertex")) {
        provider_vertex(l, params, a);
    } else if (provider_is(a, "azure") && a->key.n == 0 && provider_entra(l, params, a, variable)) {
        return;
    } else if (a->key.n == 0 && /* A self-hosted server may need no key. */
               (a->ours[0] != 0 || provider_setting(l, NULL, "", variable).n > 0)) {
        a->key = slice_str(arena_printf(&l->arena, "os.environ/%s", variable));
    }
}

/* /model/info omits credentials. The vendor's variable must not be sent to a URL that somebody has
 * entered in LiteLLM's dashboard, so each such host gets a variable of its own. */
static void provider_saved_variable(struct litellm *l, struct provider_params *a)
{
    struct slice host = a->base;
    const char *name = "HOST";

    (void)split_next(&host, '/');
    (void)split_next(&host, '/');
    host.n = slice_find(slice_of(host.p, host.n < NAME_BYTES_MAX ? host.n : NAME_BYTES_MAX), '/');
    /* As in Terraform, a hyphen becomes two underscores, so that it differs from a dot. */
    for (const char *gap = "_"; host.n > 0; gap = "__") {
        const struct slice part = split_next(&host, '-');
        name = arena_printf(&l->arena, "%s%s%.*s", name, gap, SLICE_FMT(part));
    }
    a->variable = provider_variable(l, slice_str(name), "_API_KEY");
    if (litellm_first_time(l, slice_str(a->variable))) {
        litellm_note(
            l, "model %.*s: /model/info omits credentials, so that of its host is read from %s",
            SLICE_FMT(a->model), a->variable);
    }
}

/* Returns false if the deployment's provider cannot be determined. */
static bool provider_read(struct litellm *l, yyjson_val *params, struct slice given,
                          struct provider_params *a)
{
    struct slice model = provider_value(l, given), custom, base, unset;
    size_t slash = slice_find(model, '/');

    *a = (struct provider_params){.ours = "", .identity = ""};
    a->base = provider_text(l, params, "api_base");
    a->base = a->base.n > 0 ? a->base : provider_text(l, params, "base_url");
    a->key = provider_text(l, params, "api_key");
    custom = litellm_take_text(l, params, "custom_llm_provider");
    if (slash < model.n && provider_row(slice_of(model.p, slash), a)) {
        a->theirs = slice_of(model.p, slash);
        model = slice_of(model.p + slash + 1, model.n - slash - 1);
    }
    if (custom.n > 0) {
        a->theirs = custom;
    } else if (a->theirs.n == 0) {
        a->theirs = litellm_guess_vendor(model);
        a->theirs = a->theirs.n == 0 && a->base.n > 0 ? SLICE("openai") : a->theirs;
    }
    a->model = provider_model(model);
    if (litellm_text(params, "litellm_credential_name").n > 0 && a->key.n == 0 &&
        !litellm_is_taken(l, litellm_at(params, "litellm_credential_name"))) {
        litellm_note(l,
                     "model %.*s: skipped, because its credential, which may hold its URL, is "
                     "missing; add %.*s to credential_list",
                     SLICE_FMT(a->model),
                     SLICE_FMT(litellm_text(params, "litellm_credential_name")));
        return false;
    }
    if (litellm_resolve(l, a->base, &unset).n == 0 && unset.n > 0) {
        litellm_note(
            l,
            "model %.*s: skipped, because its api_base is in the variable %.*s, which is not set",
            SLICE_FMT(a->model), SLICE_FMT(unset));
        return false;
    }
    if (a->theirs.n == 0 || !provider_row(a->theirs, a)) {
        if (a->base.n == 0) {
            litellm_note(l,
                         "model %.*s: skipped, because its vendor is unknown; add a provider with "
                         "its base_url",
                         SLICE_FMT(given));
            return false;
        }
        a->ours = ""; /* Assume that an unknown server is OpenAI-compatible. */
    }
    base = a->base.n > 0 ? a->base : provider_default_base(l, a);
    if (litellm_take_flag(l, litellm_at(params, LITELLM_SAVED)) && a->base.n > 0 && a->key.n == 0) {
        provider_saved_variable(l, a);
    }
    a->base = litellm_public(l, SLICE("api_base"), base);
    if (a->base.n == 0 && base.n > 0) {
        return false;
    }
    provider_complete(l, params, a);
    if (l->from->variable == NULL &&
        (a->identity[0] != 0 || slice_starts(a->key, SLICE("os.environ/")))) {
        litellm_note(l, "model %.*s: skipped, because it has no credential of its own",
                     SLICE_FMT(a->model));
        return false;
    }
    return a->model.n > 0;
}

/* --- the resource --- */

/* Returns @url without its path. */
static struct slice provider_host(struct slice url)
{
    size_t at = slice_search(url, SLICE("://"));
    struct slice rest = at < url.n ? slice_of(url.p + at + 3, url.n - at - 3) : SLICE("");

    return rest.n > 0 ? slice_of(url.p, at + 3 + slice_find(rest, '/')) : url;
}

static const struct vendor *provider_vendor_at(struct slice url)
{
    struct slice host = provider_host(url);
    size_t at = slice_search(host, SLICE("://"));

    return at < host.n ? vendor_of_host(slice_of(host.p + at + 3, host.n - at - 3)) : NULL;
}

/* Returns the part of @url before @own, the start of the vendor's API path. A proxy's path prefix
 * is kept. */
static struct slice provider_before(struct litellm *l, struct slice url, const char *own)
{
    size_t host = provider_host(url).n;
    struct slice path;

    url.n = slice_find(url, '?');
    host = host < url.n ? host : url.n;
    path = slice_str(arena_printf(&l->arena, "%.*s/", (int)(url.n - host), url.p + host));
    host += slice_search(path, slice_str(own));
    return slice_of(url.p, host < url.n ? host : url.n);
}

static const char *provider_dialect(const struct provider_params *a)
{
    if (provider_is(a, "vertex") && !slice_ends(a->base, SLICE("/mistralai")) &&
        !slice_ends(a->base, SLICE("/openapi"))) {
        return slice_ends(a->base, SLICE("/anthropic")) ? "anthropic" : "gemini";
    }
    return provider_is(a, "anthropic") || provider_is(a, "bedrock") || provider_is(a, "gemini")
               ? a->ours
               : "openai";
}

/* Writes dialect and base_url, or only the vendor if its default URL applies. */
static void provider_add_address(struct litellm *l, struct jsonw *w,
                                 const struct provider_params *a)
{
    const char *dialect = provider_dialect(a);
    struct slice base = a->base;

    if (provider_is(a, "azure")) {
        base = slice_eq(a->theirs, SLICE("azure_ai")) ? provider_host(base)
                                                      : provider_before(l, base, "/openai/");
        base = slice_str(arena_printf(&l->arena, "%.*s/openai/v1", SLICE_FMT(base)));
    } else if (slice_starts(a->theirs, SLICE("ollama"))) {
        base = base.n > 0 ? base : SLICE("http://localhost:11434");
        base = provider_before(l, provider_before(l, base, "/api/"), "/v1/");
        base = slice_str(arena_printf(&l->arena, "%.*s/v1", SLICE_FMT(base)));
    } else if (base.n == 0) {
        jsonw_kstr(w, "vendor", a->ours);
        if (provider_is(a, "gemini")) {
            jsonw_kstr(w, "dialect", dialect);
        }
        return;
    }
    jsonw_kstr(w, "dialect", dialect);
    jsonw_kslice(w, "base_url", base);
    if (a->ours[0] != 0 && provider_vendor_at(base) == NULL) {
        jsonw_kstr(w, "prices", a->ours); /* Budgets in USD need the vendor's prices. */
        litellm_put(w, "aws_region", a->region);
    }
}

/* Identifies a provider in later imports too, so it must not depend on a secret. */
static struct slice provider_stable_id(struct litellm *l, const struct provider_params *a)
{
    const struct slice key = a->secret.n > 0 ? a->secret : a->key;
    const char *id =
        arena_printf(&l->arena, "%.*s %.*s %.*s", SLICE_FMT(a->theirs), SLICE_FMT(a->base),
                     slice_starts(key, SLICE("os.environ/")) ? (int)key.n : 0, key.p);
    char hex[2 * SHA256_BYTES + 1];
    uint8_t hash[SHA256_BYTES];

    do { /* Providers that differ only in a secret or a header are told apart by their order. */
        crypto_sha256(slice_str(id), hash);
        hex_encode(hash, sizeof hash / 2, hex);
        id = hex;
    } while (!litellm_first_time(l, slice_str(id)));
    return arena_slice(&l->arena, slice_str(id));
}

static struct slice provider_name(struct litellm *l, const struct provider_params *a)
{
    const struct vendor *v = vendor_find(slice_str(a->ours));

    if (a->base.n == 0 && (v == NULL || v->base_url == NULL) &&
        !slice_starts(a->theirs, SLICE("ollama"))) {
        litellm_note(
            l, "provider %.*s: its URL is not in the configuration, so its models were skipped",
            SLICE_FMT(a->theirs));
        return SLICE("");
    }
    if (a->identity[0] != 0 && litellm_first_time(l, a->theirs)) {
        litellm_note(l,
                     "provider %.*s: each node needs cloud credentials where that cloud's SDKs "
                     "look for them",
                     SLICE_FMT(a->theirs));
    }
    return litellm_name_for(l, KIND_PROVIDER, a->theirs, provider_stable_id(l, a));
}

void litellm_provider_write(struct litellm *l, struct litellm_provider *p)
{
    const struct provider_params *a = p != NULL ? p->unwritten : NULL;
    struct jsonw *w;

    if (a == NULL) {
        return;
    }
    p->unwritten = NULL;
    w = litellm_open(l, KIND_PROVIDER, p->name);
    provider_add_address(l, w, a);
    if (p->has_responses && strcmp(provider_dialect(a), "openai") == 0) {
        jsonw_kbool(w, "responses", true);
    }
    litellm_put(w, "identity", slice_str(a->identity));
    litellm_put_key(l, w, a->key);
    if (a->headers.n > 0) {
        jsonw_key(w, "headers");
        jsonw_raw(w, a->headers);
    }
    litellm_put_discount(l, w, a->theirs);
    litellm_put_shares(l, w);
    litellm_close(l);
}

struct litellm_provider *litellm_provider_of(struct litellm *l, yyjson_val *params,
                                             struct slice model, struct slice *ret_model)
{
    struct litellm_provider *p;
    struct provider_params a;
    struct slice id;

    if (!provider_read(l, params, model, &a)) {
        return NULL;
    }
    id = slice_str(arena_printf(&l->arena, "%.*s %.*s %.*s %.*s %.*s", SLICE_FMT(a.theirs),
                                SLICE_FMT(a.base), SLICE_FMT(a.key), SLICE_FMT(a.headers),
                                SLICE_FMT(a.region)));
    *ret_model = a.model;
    for (p = l->providers; p != NULL; p = p->next) {
        if (slice_eq(p->id, id)) {
            return p->name.n > 0 ? p : NULL;
        }
    }
    p = arena_zalloc(&l->arena, sizeof *p);
    *p =
        (struct litellm_provider){.next = l->providers,
                                  .id = id,
                                  .name = provider_name(l, &a),
                                  .vendor = a.ours,
                                  .theirs = a.theirs,
                                  .unwritten = arena_dup(&l->arena, &a, sizeof a),
                                  .has_own_url = a.base.n > 0 && provider_vendor_at(a.base) == NULL,
                                  .is_private = litellm_is_private(a.base)};
    l->providers = p;
    return p->name.n > 0 ? p : NULL;
}

/* litellm_params -> a provider. Deployments of one vendor, address and credential have one. */
#include "base/check.h"
#include "client/litellm/litellm_i.h"

/* LiteLLM's names where they are not ours, and the variable that it reads when no api_key is
 * given; without a row the name is ours and the variable NAME_API_KEY. */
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
    /* Servers of one's own, of OpenAI's format: */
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

struct provider_ask {     /* What a deployment says of who answers. */
    struct slice theirs;  /* "azure" */
    const char *ours;     /* A vendor of vendor.def; "": a server of one's own. */
    const char *variable; /* With its credential, if nothing else says. */
    struct slice model;
    struct slice base; /* "" by its vendor. */
    struct slice key;  /* As written. */
    struct slice organization, region;
    yyjson_val *headers;
};

static bool provider_row(struct slice theirs, struct provider_ask *a)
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
    /* Where each customer has an address, the name alone says nothing. */
    a->ours = v != NULL && (v->base_url != NULL || strcmp(v->name, "azure") == 0) ? v->name : "";
    a->variable = NULL;
    return v != NULL;
}

/* Models that LiteLLM knows without their vendor's name before them. */
static struct slice provider_guess(struct slice model)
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

/* "bedrock/converse/us.anthropic.claude": the second word is how, not what. */
static struct slice provider_model(struct slice model)
{
    static const char *const how[] = {"converse/", "invoke/",   "responses/",
                                      "chat/",     "o_series/", "gpt5_series/"};

    for (size_t i = 0; i < ARRAY_LEN(how); i++) {
        if (slice_starts(model, slice_str(how[i]))) {
            return slice_of(model.p + strlen(how[i]), model.n - strlen(how[i]));
        }
    }
    return model;
}

/* A member of the deployment, or of the credential that it names. */
static struct slice provider_text(struct litellm *l, yyjson_val *params, const char *key)
{
    struct slice text = litellm_text(params, key), name;
    yyjson_val *one;
    size_t i, n;

    if (text.n > 0) {
        return text;
    }
    name = litellm_text(params, "litellm_credential_name");
    yyjson_arr_foreach(litellm_at(l->config, "credential_list"), i, n, one)
    {
        if (name.n > 0 && slice_eq(litellm_text(one, "credential_name"), name)) {
            return field_text(yyjson_obj_get(litellm_at(one, "credential_values"), key));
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

/* "together_ai" -> TOGETHER_AI_API_KEY */
static struct slice provider_variable(struct litellm *l, const struct provider_ask *a)
{
    char *text;

    if (a->variable != NULL && a->variable[0] != 0) {
        return slice_str(a->variable);
    }
    text = arena_printf(&l->arena, "%.*s_API_KEY", SLICE_FMT(a->theirs));
    for (char *c = text; *c != 0; c++) {
        *c = (char)(*c >= 'a' && *c <= 'z' ? *c - 'a' + 'A' : *c == '-' ? '_' : *c);
    }
    return slice_str(text);
}

/* What is not said, as LiteLLM would have it: so that the same is one provider. */
static void provider_complete(struct litellm *l, struct provider_ask *a)
{
    static const char *const tails[] = {"/chat/completions", "/v1/messages", "/v1"};

    a->base = provider_cut(a->base, tails, strcmp(a->ours, "anthropic") == 0 ? 3 : 1);
    if (a->key.n == 0 && (a->base.n == 0 || a->ours[0] != 0)) {
        a->key = slice_str(
            arena_printf(&l->arena, "os.environ/%.*s", SLICE_FMT(provider_variable(l, a))));
    }
}

/* False: whose model it is, nobody knows. */
static bool provider_read(struct litellm *l, yyjson_val *params, struct provider_ask *a)
{
    struct slice model = litellm_text(params, "model"), said, unset;
    size_t slash = slice_find(model, '/');

    *a = (struct provider_ask){.ours = "", .headers = litellm_at(params, "extra_headers")};
    a->base = provider_text(l, params, "api_base");
    a->base = a->base.n > 0 ? a->base : provider_text(l, params, "base_url");
    a->key = provider_text(l, params, "api_key");
    a->organization = provider_text(l, params, "organization");
    a->region = provider_text(l, params, "aws_region_name");
    said = litellm_text(params, "custom_llm_provider");
    if (slash < model.n && provider_row(slice_of(model.p, slash), a)) {
        a->theirs = slice_of(model.p, slash);
        model = slice_of(model.p + slash + 1, model.n - slash - 1);
    }
    if (said.n > 0) {
        a->theirs = said;
    } else if (a->theirs.n == 0) {
        a->theirs = provider_guess(model);
        a->theirs = a->theirs.n == 0 && a->base.n > 0 ? SLICE("openai") : a->theirs;
    }
    a->model = provider_model(model);
    a->base = litellm_resolve(l, a->base, &unset);
    if (unset.n > 0 && a->base.n == 0) {
        litellm_note(l, "model %.*s: its api_base is in the variable %.*s, which is not set here",
                     SLICE_FMT(a->model), SLICE_FMT(unset));
        return false;
    }
    if (a->theirs.n == 0 || !provider_row(a->theirs, a)) {
        if (a->base.n == 0) {
            litellm_note(l,
                         "model %.*s: its vendor is not known here: left out; a provider with "
                         "its base_url can be added",
                         SLICE_FMT(litellm_text(params, "model")));
            return false;
        }
        a->ours = ""; /* A server at an address: of OpenAI's format, as most are. */
    }
    provider_complete(l, a);
    return a->model.n > 0;
}

/* --- the resource --- */

/* Up to the path. */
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

/* dialect and base_url, or vendor. */
static void provider_add_address(struct litellm *l, struct jsonw *w, const struct provider_ask *a)
{
    bool anthropic = strcmp(a->ours, "anthropic") == 0, azure = strcmp(a->ours, "azure") == 0;
    const char *dialect = anthropic ? "anthropic" : "openai";
    struct slice base = a->base;

    if (slice_eq(a->theirs, SLICE("bedrock"))) {
        struct slice region = a->region.n > 0 ? a->region : SLICE("us-east-1");
        dialect = "bedrock";
        base = slice_str(arena_printf(&l->arena, "https://bedrock-runtime.%.*s.amazonaws.com",
                                      SLICE_FMT(region)));
    } else if (azure) {
        base = provider_host(base);
        base = slice_str(arena_printf(&l->arena, "%.*s/openai/v1", SLICE_FMT(base)));
    } else if (slice_starts(a->theirs, SLICE("ollama"))) {
        base = provider_host(base.n > 0 ? base : SLICE("http://localhost:11434"));
        base = slice_str(arena_printf(&l->arena, "%.*s/v1", SLICE_FMT(base)));
    } else if (base.n == 0) {
        jsonw_kstr(w, "vendor", a->ours);
        if (strcmp(a->ours, "gemini") == 0) {
            jsonw_kstr(w, "dialect", "gemini");
        }
        return;
    }
    jsonw_kstr(w, "dialect", dialect);
    jsonw_kslice(w, "base_url", base);
    if (a->ours[0] != 0 && provider_vendor_at(base) == NULL) {
        jsonw_kstr(w, "prices", a->ours); /* Budgets of dollars need to know. */
    }
}

static void provider_add_key(struct litellm *l, struct jsonw *w, const struct provider_ask *a)
{
    struct slice unset = SLICE(""), key = a->key, name = SLICE("");

    if (slice_starts(key, SLICE("os.environ/"))) {
        struct slice value = litellm_resolve(l, key, &unset);
        name = unset;
        key = unset.n > 0 ? SLICE("") : value;
    }
    if (key.n + name.n == 0) {
        return;
    }
    jsonw_key(w, "api_key");
    jsonw_obj(w);
    litellm_put(w, "env", name);
    litellm_put(w, "value", key);
    jsonw_obj_end(w);
    if (key.n > 0 && litellm_note_first(l, SLICE("credential"))) {
        litellm_note(l, "the cluster file has credentials in the clear, as the configuration did: "
                        "apply it, then delete it");
    }
    if (name.n > 0 && !slice_ends(name, SLICE("_API_KEY")) && litellm_note_first(l, name)) {
        litellm_note(l, "nodes read the variable %.*s only when secrets.env_prefix allows it",
                     SLICE_FMT(name));
    }
}

static void provider_add_headers(struct jsonw *w, const struct provider_ask *a)
{
    yyjson_val *key, *value;
    size_t i, n;

    if (a->organization.n == 0 && yyjson_obj_size(a->headers) == 0) {
        return;
    }
    jsonw_key(w, "headers");
    jsonw_obj(w);
    litellm_put(w, "OpenAI-Organization", a->organization);
    yyjson_obj_foreach(a->headers, i, n, key, value)
    {
        jsonw_key_slice(w, json_slice(key));
        jsonw_slice(w, field_text(value));
    }
    jsonw_obj_end(w);
}

static struct slice provider_write(struct litellm *l, const struct provider_ask *a)
{
    struct slice name;
    struct jsonw *w;

    if (a->ours[0] == 0 && a->base.n == 0 && !slice_eq(a->theirs, SLICE("bedrock")) &&
        !slice_starts(a->theirs, SLICE("ollama"))) {
        litellm_note(l,
                     "provider %.*s: its address is not in the configuration: its models are "
                     "left out",
                     SLICE_FMT(a->theirs));
        return SLICE("");
    }
    if (slice_eq(a->theirs, SLICE("bedrock")) && litellm_note_first(l, a->theirs)) {
        litellm_note(l, "provider bedrock: needs an API key of Bedrock in BEDROCK_API_KEY");
    }
    name = litellm_name(l, KIND_PROVIDER, a->theirs);
    w = litellm_open(l, KIND_PROVIDER, name);
    provider_add_address(l, w, a);
    provider_add_key(l, w, a);
    provider_add_headers(w, a);
    litellm_close(l);
    return name;
}

struct litellm_provider *litellm_provider_of(struct litellm *l, yyjson_val *params,
                                             struct slice *ret_model)
{
    struct litellm_provider *p;
    struct provider_ask a;
    struct slice id;

    if (!provider_read(l, params, &a)) {
        return NULL;
    }
    id = slice_str(arena_printf(&l->arena, "%.*s %.*s %.*s %.*s %.*s", SLICE_FMT(a.theirs),
                                SLICE_FMT(a.base), SLICE_FMT(a.key), SLICE_FMT(a.organization),
                                SLICE_FMT(a.region)));
    *ret_model = a.model;
    for (p = l->providers; p != NULL; p = p->next) {
        if (slice_eq(p->id, id)) {
            return p->name.n > 0 ? p : NULL;
        }
    }
    p = arena_zalloc(&l->arena, sizeof *p);
    *p = (struct litellm_provider){l->providers, id, provider_write(l, &a), a.ours};
    l->providers = p;
    return p->name.n > 0 ? p : NULL;
}

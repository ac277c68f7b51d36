#include "client/run/environment.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/file/textfile.h"
#include "base/json.h"

#define ADDED_MAX          32
#define VALUE_BYTES_MAX    (1u << 20)
#define SETTINGS_BYTES_MAX (1u << 20)
#define SECRET_BYTES_MIN   16 /* A shorter text could appear in a variable by chance. */
#define ADMIN_TOKEN_PREFIX "qt-"
#define ADMIN_TOKEN_CHARS  41

/* These lead to the admin API, or would take an SDK or an agent past the gateway. */
static const char *const environment_removed[] = {
    "QUORATE_TOKEN*",          "QUORATE_ADMIN_TOKEN*",    "QUORATE_ENDPOINT",
    "ANTHROPIC_API_KEY",       "CLAUDE_CODE_OAUTH_TOKEN", "CLAUDE_CODE_USE_BEDROCK",
    "CLAUDE_CODE_USE_FOUNDRY", "CLAUDE_CODE_USE_VERTEX",  "CODEX_API_KEY",
    "GOOGLE_API_KEY",          "GOOGLE_GENAI_USE_GCA",    "GOOGLE_GENAI_USE_VERTEXAI"};

struct environment_list {
    struct arena *arena;
    char **items;
    size_t n;
};

static struct environment_list list_for(char *const *base, struct arena *a)
{
    size_t n = 0;

    while (base[n] != NULL) {
        n++;
    }
    return (struct environment_list){a, arena_zalloc(a, (n + ADDED_MAX + 1) * sizeof(char *)), 0};
}

static void list_add(struct environment_list *l, const char *item)
{
    l->items[l->n++] = arena_strdup(l->arena, slice_str(item));
}

const char *environment_program(char *const *argv)
{
    const char *slash = strrchr(argv[0], '/');

    return slash != NULL ? slash + 1 : argv[0];
}

/* --- settings that no variable overrides --- */

/* Returns the text that follows the setting, or "". The files are JSON with comments. */
static struct slice gemini_auth_type(const char *file, struct arena *a)
{
    const struct slice name = SLICE("\"selectedType\"");
    struct slice text;
    size_t at;

    if (textfile_read(file, arena_alloc(a, SETTINGS_BYTES_MAX), SETTINGS_BYTES_MAX, &text) != 0 ||
        (at = slice_search(text, name)) == text.n) {
        return SLICE("");
    }
    text = slice_of(text.p + at + name.n, text.n - at - name.n);
    at = slice_find(text, '"');
    return slice_of(text.p + at, text.n - at);
}

static const char *variable_or(const char *name, const char *otherwise)
{
    const char *value = getenv(name);

    return value != NULL && value[0] != 0 ? value : otherwise;
}

const char *environment_obstacle(char *const *argv, struct arena *a)
{
    const char *const files[] = {
        /* In order of precedence. */
        variable_or("GEMINI_CLI_SYSTEM_SETTINGS_PATH", "/etc/gemini-cli/settings.json"),
        ".gemini/settings.json",
        arena_printf(a, "%s/.gemini/settings.json",
                     variable_or("GEMINI_CLI_HOME", variable_or("HOME", "")))};
    struct slice type = SLICE("");
    size_t n = 0;

    if (strcmp(environment_program(argv), "gemini") != 0) {
        return NULL;
    }
    while (type.n == 0 && n < ARRAY_LEN(files)) {
        type = gemini_auth_type(files[n++], a);
    }
    return slice_starts(type, SLICE("\"gemini-api-key\""))
               ? NULL
               : arena_printf(
                     a,
                     "Gemini CLI would not use the run's key. Set security.auth.selectedType "
                     "to \"gemini-api-key\" in %s, as 'quoratectl connect gemini --write' does",
                     files[n - 1]);
}

/* --- variables --- */

static void variable_set(struct environment_list *l, const char *name, const char *value)
{
    if (value != NULL) {
        list_add(l, arena_printf(l->arena, "%s=%s", name, value));
    }
}

static void variables_add_own(struct environment_list *l, const struct environment_plan *p,
                              const char *program)
{
    static const char *const models[] = {"ANTHROPIC_MODEL", "ANTHROPIC_DEFAULT_OPUS_MODEL",
                                         "ANTHROPIC_DEFAULT_SONNET_MODEL",
                                         "ANTHROPIC_DEFAULT_HAIKU_MODEL", "GEMINI_MODEL"};
    const char *v1 = arena_printf(l->arena, "%s/v1", p->url);

    variable_set(l, "QUORATE_KEY", p->key);
    variable_set(l, "QUORATE_GATEWAYS", p->urls);
    variable_set(l, "QUORATE_CACERT", p->cacert);
    variable_set(l, "OPENAI_API_KEY", p->key);
    variable_set(l, "OPENAI_BASE_URL", v1);
    variable_set(l, "OPENAI_API_BASE", v1);
    /* Claude Code would ask for approval of each new API key. */
    variable_set(l, "ANTHROPIC_API_KEY", strcmp(program, "claude") != 0 ? p->key : NULL);
    variable_set(l, "ANTHROPIC_AUTH_TOKEN", p->key);
    variable_set(l, "ANTHROPIC_BASE_URL", p->url);
    /* Otherwise a key in its settings, such as the parent's, would take precedence. */
    variable_set(l, "CLAUDE_CODE_PROVIDER_MANAGED_BY_HOST", "1");
    variable_set(l, "GEMINI_API_KEY", p->key);
    variable_set(l, "GOOGLE_GEMINI_BASE_URL", p->url);
    for (size_t i = 0; i < ARRAY_LEN(models); i++) {
        variable_set(l, models[i], p->model);
    }
}

static bool text_has(struct slice text, const char *secret)
{
    return secret != NULL && strlen(secret) >= SECRET_BYTES_MIN &&
           slice_search(text, slice_str(secret)) < text.n;
}

static bool variable_is_removed(const struct environment_list *l, size_t n_own, struct slice name)
{
    bool is_removed = false;

    for (size_t i = 0; i < ARRAY_LEN(environment_removed); i++) {
        is_removed = is_removed || slice_glob(slice_str(environment_removed[i]), name);
    }
    for (size_t i = 0; i < n_own; i++) {
        is_removed = is_removed || slice_eq(slice_of(l->items[i], strcspn(l->items[i], "=")), name);
    }
    return is_removed;
}

static void variable_inherit(struct environment_list *l, const struct environment_plan *p,
                             struct slice name, struct slice value)
{
    struct buf out;

    buf_init(&out, VALUE_BYTES_MAX);
    buf_printf(&out, "%.*s=", SLICE_FMT(name));
    while (text_has(value, p->parent_key)) {
        const size_t at = slice_search(value, slice_str(p->parent_key));
        const size_t end = at + strlen(p->parent_key);
        buf_printf(&out, "%.*s%s", (int)at, value.p, p->key);
        value = slice_of(value.p + end, value.n - end);
    }
    buf_add_slice(&out, value);
    l->items[l->n++] = arena_strdup(l->arena, buf_slice(&out));
    buf_deinit(&out);
}

char **environment_variables(const struct environment_plan *p, char *const *argv,
                             char *const *inherited, struct arena *a)
{
    struct environment_list l = list_for(inherited, a);
    size_t n_own;

    variables_add_own(&l, p, environment_program(argv));
    n_own = l.n;
    for (; *inherited != NULL; inherited++) {
        struct slice value = slice_str(*inherited), name;
        if (scan_token(&value, '=', value.n, &name) == 0 && !variable_is_removed(&l, n_own, name) &&
            !text_has(value, p->admin_token) &&
            !(value.n == ADMIN_TOKEN_CHARS && slice_starts(value, SLICE(ADMIN_TOKEN_PREFIX)))) {
            variable_inherit(&l, p, name, value);
        }
    }
    return l.items;
}

/* --- arguments --- */

/* A string of JSON is also one of TOML. */
static void codex_set(struct environment_list *l, const char *name, const char *value)
{
    struct jsonw w;
    struct buf text;

    buf_init(&text, VALUE_BYTES_MAX);
    buf_printf(&text, "%s=", name);
    jsonw_init(&w, &text);
    jsonw_str(&w, value);
    list_add(l, "-c");
    l->items[l->n++] = arena_strdup(l->arena, buf_slice(&text));
    buf_deinit(&text);
}

/* Codex takes its provider only from its configuration. The key stays off the command line. */
static void codex_add_arguments(struct environment_list *l, const struct environment_plan *p)
{
    codex_set(l, "model_provider", "quorate_run");
    codex_set(l, "model_providers.quorate_run.name", "Quorate");
    codex_set(l, "model_providers.quorate_run.base_url", arena_printf(l->arena, "%s/v1", p->url));
    codex_set(l, "model_providers.quorate_run.wire_api", "responses");
    codex_set(l, "model_providers.quorate_run.env_key", "QUORATE_KEY");
    if (p->model != NULL) {
        codex_set(l, "model", p->model);
    }
    if (p->denies_searching) {
        codex_set(l, "web_search", "disabled");
    }
}

char **environment_arguments(const struct environment_plan *p, char *const *argv, struct arena *a)
{
    struct environment_list l = list_for(argv, a);

    list_add(&l, argv[0]);
    if (strcmp(environment_program(argv), "codex") == 0) {
        codex_add_arguments(&l, p);
    }
    for (size_t i = 1; argv[i] != NULL; i++) {
        list_add(&l, argv[i]);
    }
    return l.items;
}

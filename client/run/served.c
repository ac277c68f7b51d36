#include "client/run/served.h"

#include "client/run/config.h"

/* The vendors' usual models for coding, in order of preference and as their hosts spell them. */
#define SERVED_USUAL                                                                      \
    "claude-sonnet-5-5 claude-sonnet-5.5 global.anthropic.claude-sonnet-5-5 gpt-6.2-sol " \
    "gemini-3.1-pro-preview deepseek-v4-pro glm-5.4 kimi-k3 qwen4-max MiniMax-M3 "        \
    "mistral-medium-latest grok-4.7 gpt-oss-120b"

/* Returns the HTTP status, or 0. */
static long served_look_up(struct gateway *g, const char *model)
{
    struct gateway_call call = {.method = "GET", .path = cli_path(g->cli, "/v1/models/%s", model)};

    if (call.path != NULL) {
        (void)gateway_call(g, &call);
    }
    return call.status;
}

bool served_has(struct gateway *g, const char *model)
{
    return served_look_up(g, model) != 404;
}

/* A bare name follows routes with patterns, and fails over between the providers that offer it. */
static const char *served_bare(struct gateway *g, struct slice names, struct arena *a)
{
    const char *name = NULL;
    long status = 404;

    while (names.n > 0 && status == 404) {
        name = arena_strdup(a, scan_word(&names));
        status = served_look_up(g, name);
    }
    return status == 200 ? name : NULL;
}

/* Counts the models that match, except the simulated ones. *@ret_id is the shortest name. */
static size_t served_match(yyjson_val *models, const char *pattern, struct slice *ret_id)
{
    size_t i, n, count = 0;
    yyjson_val *model;

    yyjson_arr_foreach(models, i, n, model)
    {
        const struct slice id = slice_str(cli_text(model, "id", ""));
        if (slice_glob(slice_str(pattern), id) && !slice_starts(id, SLICE("sim/")) &&
            (count++ == 0 || id.n < ret_id->n)) {
            *ret_id = id;
        }
    }
    return count;
}

/* Resellers put a prefix before the names. An unknown model is chosen only if there is no other. */
static const char *served_listed(struct gateway *g, struct slice names, struct arena *a)
{
    struct gateway_call call = {.method = "GET", .path = "/v1/models"};
    struct slice id = SLICE("");
    yyjson_val *models;

    (void)gateway_call(g, &call);
    models = yyjson_obj_get(call.doc, "data");
    while (names.n > 0 && id.n == 0) {
        (void)served_match(models, arena_join(a, SLICE("*/"), scan_word(&names)), &id);
    }
    return id.n > 0 || served_match(models, "*", &id) == 1 ? config_text(id, a) : NULL;
}

const char *served_choose(struct gateway *g, const struct agent *agent, struct arena *a)
{
    const struct slice names = slice_str(
        agent->usual_model != NULL ? arena_printf(a, "%s " SERVED_USUAL, agent->usual_model)
                                   : SERVED_USUAL);
    const char *model = served_bare(g, names, a);

    model = model != NULL ? model : served_listed(g, names, a);
    if (model != NULL) {
        (void)cli_fail(CLI_OK, "note: the model is %s; choose another with --model", model);
    } else {
        (void)cli_fail(CLI_OK, "warning: no provider offers this key the agent's default models. "
                               "Add a provider, or pass --model NAME");
    }
    return model;
}

static const char *served_configured(const struct agent *agent, const struct plan *p,
                                     struct arena *a)
{
    const char *model = config_flag(p->command, agent->model_flags);

    if (model == NULL && agent->model_variable != NULL) {
        model = config_variable(agent->model_variable, NULL);
    }
    return model == NULL && agent->configured_model != NULL ? agent->configured_model(p, a) : model;
}

const char *served_for_run(const struct gateway *g, const struct plan *p, struct arena *a)
{
    const struct agent *agent = agent_find(p->command[0], a);
    struct gateway own = *g;
    const char *model;

    own.key = p->key;
    if (agent == NULL || p->model != NULL ||
        (agent->default_model != NULL && served_has(&own, agent->default_model))) {
        return NULL;
    }
    model = served_configured(agent, p, a);
    if (model == NULL) {
        return served_choose(&own, agent, a);
    }
    /* A provider may serve names that it does not list, and agents expand brackets and braces. */
    if (agent->has_aliases || strpbrk(model, "/[{") != NULL || served_has(&own, model)) {
        return agent->role_variables != NULL ? model : NULL;
    }
    (void)cli_fail(CLI_OK, "note: %s is set to use %s, which no provider offers this key",
                   agent->command, model);
    /* Nothing overrides the agent's own flag, but that may name one of its roles. */
    return agent->role_variables != NULL || config_flag(p->command, agent->model_flags) == NULL
               ? served_choose(&own, agent, a)
               : NULL;
}

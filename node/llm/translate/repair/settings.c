/* Writes the settings of a repaired request. Each one that fitting has changed is copied from what
 * the API's writer makes of the conversation, and is reported under the client's name for it. */
#include "base/check.h"
#include "node/llm/translate/repair/repair_i.h"
#include "node/llm/translate/repair/sampling.h"

#define CONFIG   "generationConfig."
#define THINKING CONFIG "thinkingConfig"

static struct slice settings_written(struct repair *r, const char *path)
{
    if (r->written.n == 0) {
        struct translate_target to = *r->to;
        struct conv settings = *r->c;
        struct jsonw w;
        struct buf out;

        to.counts = false;
        settings.turns = NULL;
        buf_init(&out, SIZE_MAX / 2);
        jsonw_init(&w, &out);
        (void)r->format->write(&settings, &to, &w); /* Only a part can be refused. */
        r->written = arena_slice(r->arena, buf_slice(&out));
        buf_deinit(&out);
    }
    return patch_get(r->written, path);
}

/* A change is reported as @name, unless that is NULL. */
static void settings_set(struct repair *r, const char *path, struct slice json, const char *name)
{
    const struct slice before = r->json;

    r->json = patch_set(r->arena, before, path, json);
    if (name != NULL && r->json.p != before.p) {
        conv_ignore(r->c, name);
    }
}

static void settings_copy(struct repair *r, const char *path, const char *name)
{
    settings_set(r, path, settings_written(r, path), name);
}

static void settings_limit(struct repair *r)
{
    static const char *const paths[] = {"max_tokens", "max_completion_tokens", "max_output_tokens",
                                        (CONFIG "maxOutputTokens")};
    const char *name = r->dialect == DIALECT_GEMINI ? "maxOutputTokens" : "max_tokens";
    const struct model_profile *p = r->to->profile;

    for (size_t i = 0; i < ARRAY_LEN(paths) && r->c->max_output != r->read->max_output; i++) {
        if (patch_get(r->json, paths[i]).n > 0) {
            settings_set(r, paths[i], slice_str(arena_u64(r->arena, (uint64_t)r->c->max_output)),
                         name);
        }
    }
    /* OpenAI's reasoning models know only the newer name. */
    if (r->dialect == DIALECT_OPENAI && p->maker == PROFILE_OPENAI && p->reasoning != 0 &&
        origin_repairs(r->c, FIT_SETTINGS) &&
        conv_count(yyjson_obj_get(r->request, paths[0])) >= 0 &&
        yyjson_obj_get(r->request, paths[1]) == NULL) {
        settings_set(r, paths[1], patch_get(r->json, paths[0]), name);
        settings_set(r, paths[0], SLICE(""), name);
    }
}

static void settings_claude_reasoning(struct repair *r)
{
    const struct conv *c = r->c, *read = r->read;

    if ((c->thinking > 0 || c->thinking_auto) && (read->thinking > 0 || read->thinking_auto)) {
        settings_copy(r, "thinking.type", "thinking");
        settings_copy(r, "thinking.budget_tokens", "thinking");
    } else if (c->thinking != read->thinking || c->thinking_auto != read->thinking_auto ||
               c->effort == CONV_EFFORT_NONE) {
        settings_copy(r, "thinking", "thinking");
    }
    if (c->effort != read->effort) {
        settings_copy(r, "output_config.effort",
                      read->effort != CONV_EFFORT_UNSET ? "reasoning_effort" : NULL);
    }
}

static void settings_reasoning(struct repair *r)
{
    const struct conv *c = r->c, *read = r->read;
    struct reasoning_field fields[REASONING_FIELDS_MAX];

    if (c->effort == read->effort && c->thinking == read->thinking &&
        c->thinking_auto == read->thinking_auto) {
        return;
    }
    if (r->dialect == DIALECT_ANTHROPIC) {
        settings_claude_reasoning(r);
    } else if (r->dialect == DIALECT_RESPONSES) {
        settings_copy(r, "reasoning.effort", "reasoning_effort");
    } else if (r->dialect == DIALECT_OPENAI) {
        settings_copy(r, "reasoning_effort", "reasoning_effort");
        for (size_t i = reasoning_fields(c, r->to->profile, fields); i > 0; i--) {
            settings_copy(r, arena_strdup(r->arena, fields[i - 1].path), "thinking");
        }
    } else if (r->to->profile->reasoning == 0) {
        settings_copy(r, THINKING, "thinkingConfig");
    } else {
        settings_copy(r, THINKING ".thinkingLevel", "thinkingConfig");
        settings_copy(r, THINKING ".thinkingBudget", "thinkingConfig");
    }
}

static void settings_sampling(struct repair *r)
{
    const struct conv *c = r->c, *read = r->read;
    const struct slice values[][2] = {
        [SAMPLING_TEMPERATURE] = {read->temperature, c->temperature},
        [SAMPLING_TOP_P] = {read->top_p, c->top_p},
        [SAMPLING_TOP_K] = {read->top_k, c->top_k},
        [SAMPLING_FREQUENCY_PENALTY] = {read->frequency_penalty, c->frequency_penalty},
        [SAMPLING_PRESENCE_PENALTY] = {read->presence_penalty, c->presence_penalty},
        [SAMPLING_SEED] = {read->seed, c->seed}};

    for (enum sampling_setting s = 0; s < ARRAY_LEN(values); s++) {
        if (!slice_eq(values[s][0], values[s][1])) {
            settings_set(r, sampling_path(r->arena, r->dialect, s), values[s][1],
                         sampling_name(r->dialect, s));
        }
    }
}

static void settings_user(struct repair *r)
{
    static const char *const paths[] = {"user", "safety_identifier"};
    struct slice json;

    if (r->c->user.n == 0 || slice_eq(r->c->user, r->read->user)) {
        return;
    }
    json = patch_string(r->arena, r->c->user);
    if (r->dialect == DIALECT_ANTHROPIC) {
        settings_set(r, "metadata.user_id", json, "user");
        return;
    }
    for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
        if ((int64_t)json_slice(yyjson_obj_get(r->request, paths[i])).n >
            r->to->profile->user_id_max) {
            settings_set(r, paths[i], json, "user");
        }
    }
}

/* Fitting has reported these itself. */
static void settings_options(struct repair *r)
{
    static const struct {
        const char *stops, *choice, *format[3];
    } paths[DIALECT_N_] = {
        [DIALECT_OPENAI] = {"stop", "tool_choice", {"response_format"}},
        [DIALECT_RESPONSES] = {"stop_sequences", "tool_choice", {"text.format"}},
        [DIALECT_ANTHROPIC] = {"stop_sequences",
                               "tool_choice",
                               {"output_config.format", "output_format"}},
        [DIALECT_GEMINI] = {
            CONFIG "stopSequences",
            "toolConfig.functionCallingConfig",
            {CONFIG "responseMimeType", CONFIG "responseJsonSchema", CONFIG "responseSchema"}}};
    const char *const *format = paths[r->dialect].format;
    const struct conv *c = r->c, *read = r->read;

    if (c->n_stops != read->n_stops) {
        settings_copy(r, paths[r->dialect].stops, NULL);
    }
    if (c->choice != read->choice || c->choice_set != read->choice_set || r->drops_tools ||
        !slice_eq(c->choice_name, read->choice_name) ||
        (c->choice == CONV_CHOICE_ONE && origin_repairs(c, FIT_TOOL_TYPES))) {
        settings_copy(r, paths[r->dialect].choice, NULL);
    }
    if (c->output_format != read->output_format || c->schema_strict != read->schema_strict ||
        !slice_eq(c->schema_name, read->schema_name) ||
        repair_changes_schema(r, read->response_schema, c->response_schema)) {
        for (size_t i = 0; i < ARRAY_LEN(paths[0].format) && format[i] != NULL; i++) {
            settings_copy(r, format[i], NULL);
        }
    }
}

void repair_settings(struct repair *r)
{
    settings_limit(r);
    settings_reasoning(r);
    settings_sampling(r);
    settings_user(r);
    settings_options(r);
}

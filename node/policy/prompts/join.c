#include "node/policy/prompts/join.h"

#include "base/check.h"
#include "base/json_index.h"
#include "node/llm/dialect/dialog.h"
#include "node/policy/prompts/param.h"
#include "node/policy/prompts/template.h"

struct join {
    enum dialect dialect;
    struct param_key list, system, config; /* The members that are merged instead of replaced. */
    struct jsonw w;
};

/* Recognizes the members that are addressed to the gateway, and the model. */
static bool join_is_consumed(yyjson_val *key)
{
    static const char *const names[] = {"model",          "variables",   "prompt",
                                        "prompt_id",      "preset",      "prompt_variables",
                                        "prompt_version", "prompt_label"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        if (yyjson_equals_str(key, names[i])) {
            return true;
        }
    }
    return false;
}

/* Recognizes the members that translation to the Responses API added. */
static bool join_is_extra(const struct join *j, yyjson_val *key)
{
    return j->dialect == DIALECT_RESPONSES &&
           (yyjson_equals_str(key, "store") || yyjson_equals_str(key, "include"));
}

static bool join_is_merged(const struct join *j, yyjson_val *key)
{
    struct slice name = json_slice(key);

    return name.n > 0 && (param_matches(j->list, name) || param_matches(j->system, name) ||
                          param_matches(j->config, name));
}

/* Returns the member with this @meaning. A null under another name does not count. */
static yyjson_val *join_find(yyjson_val *object, struct param_key meaning)
{
    yyjson_val *key, *value;
    size_t i, n;

    yyjson_obj_foreach(object, i, n, key, value)
    {
        if (yyjson_is_null(value) ? slice_eq(json_slice(key), meaning.name)
                                  : param_matches(meaning, json_slice(key))) {
            return value;
        }
    }
    return NULL;
}

static void join_parameters(struct join *j, yyjson_val *prompt, yyjson_val *request)
{
    yyjson_val *key, *value;
    struct strmap given;
    size_t i, n;

    json_index(request, &given);
    yyjson_obj_foreach(prompt, i, n, key, value)
    {
        /* Only the few known parameters have other names, and need a search. */
        const struct param_key meaning = param_key(j->dialect, json_slice(key));

        if (!yyjson_equals_str(key, "model") && !join_is_merged(j, key) && !join_is_extra(j, key) &&
            strmap_get(&given, meaning.name) == NULL &&
            (meaning.param == NULL || join_find(request, meaning) == NULL)) {
            jsonw_key_slice(&j->w, json_slice(key));
            template_copy(&j->w, value);
        }
    }
    strmap_deinit(&given);
    yyjson_obj_foreach(request, i, n, key, value)
    {
        if (!join_is_consumed(key) && !join_is_merged(j, key)) {
            jsonw_key_slice(&j->w, json_slice(key));
            template_copy(&j->w, value);
        }
    }
}

/* Appends the messages of @list, except for the last @skip. */
static void join_messages(struct jsonw *w, yyjson_val *list, size_t skip)
{
    yyjson_val *item;
    size_t i, n;

    if (yyjson_is_str(list)) { /* The Responses API accepts a string as one user message. */
        jsonw_obj(w);
        jsonw_kstr(w, "role", "user");
        jsonw_key(w, "content");
        template_copy(w, list);
        jsonw_obj_end(w);
    } else if (yyjson_is_obj(list)) { /* Gemini accepts one content without a list. */
        template_copy(w, list);
    }
    yyjson_arr_foreach(list, i, n, item)
    {
        if (i + skip < n) {
            template_copy(w, item);
        }
    }
}

/* Appends the blocks of Anthropic's `system`, or the parts of Gemini's system instruction. */
static void join_system_parts(struct join *j, yyjson_val *system)
{
    yyjson_val *parts = yyjson_is_obj(system) ? yyjson_obj_get(system, "parts") : system;

    if (!yyjson_is_str(parts)) {
        join_messages(&j->w, parts, 0);
    } else if (yyjson_get_len(parts) > 0) {
        jsonw_obj(&j->w);
        if (j->dialect == DIALECT_ANTHROPIC) {
            jsonw_kstr(&j->w, "type", "text");
        }
        jsonw_key(&j->w, "text");
        template_copy(&j->w, parts);
        jsonw_obj_end(&j->w);
    }
}

static void join_system(struct join *j, yyjson_val *prompt, yyjson_val *request)
{
    if (prompt == NULL && (request == NULL || yyjson_is_null(request))) {
        return;
    }
    jsonw_key_slice(&j->w, j->system.name);
    if (j->dialect == DIALECT_GEMINI) {
        jsonw_obj(&j->w);
        jsonw_key(&j->w, "parts");
    }
    jsonw_arr(&j->w);
    join_system_parts(j, prompt);
    join_system_parts(j, request);
    jsonw_arr_end(&j->w);
    if (j->dialect == DIALECT_GEMINI) {
        jsonw_obj_end(&j->w);
    }
}

static void join_config(struct join *j, yyjson_val *prompt, yyjson_val *request)
{
    if (yyjson_obj_size(prompt) + yyjson_obj_size(request) > 0) {
        jsonw_key_slice(&j->w, j->config.name);
        jsonw_obj(&j->w);
        join_parameters(j, prompt, request);
        jsonw_obj_end(&j->w);
    }
}

void join_write(const struct join_parts *p, struct buf *out)
{
    struct join j = {.dialect = p->dialect, .list = {.name = dialog_apis[p->dialect].messages}};

    if (p->dialect == DIALECT_ANTHROPIC) {
        j.system.name = SLICE("system");
    } else if (p->dialect == DIALECT_GEMINI) {
        j.system = param_key(p->dialect, SLICE("systemInstruction"));
        j.config = param_key(p->dialect, SLICE("generationConfig"));
    }
    jsonw_init(&j.w, out);
    jsonw_obj(&j.w);
    if (p->model.n > 0) {
        jsonw_kslice(&j.w, "model", p->model);
    }
    join_parameters(&j, p->prompt, p->request);
    if (j.config.name.n > 0) {
        join_config(&j, join_find(p->prompt, j.config), join_find(p->request, j.config));
    }
    if (j.system.name.n > 0) {
        join_system(&j, join_find(p->prompt, j.system), join_find(p->request, j.system));
    }
    jsonw_key_slice(&j.w, j.list.name);
    jsonw_arr(&j.w);
    join_messages(&j.w, join_find(p->prompt, j.list), p->is_padded);
    join_messages(&j.w, join_find(p->request, j.list), 0);
    jsonw_arr_end(&j.w);
    jsonw_obj_end(&j.w);
}

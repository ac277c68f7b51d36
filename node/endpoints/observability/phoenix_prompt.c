/* Prompts as Phoenix's client reads and writes them. A version's id has its number and its prompt:
 * base64("PromptVersion:2:greet"). What its template has beside the messages is in `config`. */
#include <stdlib.h>

#include "base/check.h"
#include "node/endpoints/observability/calls.h"
#include "node/endpoints/observability/phoenix.h"
#include "node/endpoints/observability/prompt.h"

static const char *const pprompt_kept[] = {
    "model_provider",        "template_type",   "template_format", "tools",
    "invocation_parameters", "response_format", "description"};

static void pprompt_write_kept(struct jsonw *w, const struct spec_prompt_text *v)
{
    static const char *const otherwise[] = {"\"OPENAI\"", "\"CHAT\"", "\"MUSTACHE\""};
    yyjson_doc *doc = NULL;
    yyjson_val *config;

    if (v->config.n > 0) {
        (void)json_parse_raw_numbers(v->config, &doc, NULL);
    }
    config = yyjson_doc_get_root(doc);
    for (size_t i = 0; i < ARRAY_LEN(pprompt_kept); i++) {
        yyjson_val *of = yyjson_obj_get(config, pprompt_kept[i]);
        size_t n = 0;
        char *json = of != NULL ? yyjson_val_write(of, 0, &n) : NULL;
        if (json != NULL || i < ARRAY_LEN(otherwise)) {
            jsonw_key(w, pprompt_kept[i]);
            jsonw_raw(w, json != NULL ? slice_of(json, n) : slice_str(otherwise[i]));
        } else if (i == 4) {
            jsonw_key(w, pprompt_kept[i]);
            jsonw_obj(w);
            jsonw_kstr(w, "type", "openai");
            told_raw(w, "openai", v->params, "{}");
            jsonw_obj_end(w);
        }
        free(json);
    }
    yyjson_doc_free(doc);
}

static void pprompt_write(struct told *t, struct jsonw *w, const struct prompt_found *p,
                          const struct spec_prompt_text *v)
{
    jsonw_obj(w);
    phoenix_write_id(
        w, "id", "PromptVersion",
        slice_str(arena_printf(t->req->arena, "%lld:%.*s", (long long)v->no, SLICE_FMT(p->name))));
    jsonw_kslice(w, "model_name", v->model);
    jsonw_key(w, "template");
    jsonw_obj(w);
    jsonw_kstr(w, "type", "chat");
    told_raw(w, "messages", v->messages, "[]");
    jsonw_obj_end(w);
    pprompt_write_kept(w, v);
    jsonw_obj_end(w);
}

static enum step_next pprompt_answer(struct told *t, const struct prompt_found *p,
                                     const struct spec_prompt_text *v)
{
    struct jsonw w;
    struct buf out;

    if (v == NULL) {
        return req_fail(t->req, 404, "not_found", "There is no such version of the prompt.");
    }
    phoenix_open_data(&w, &out);
    pprompt_write(t, &w, p, v);
    return phoenix_close_data(t, &w, 200);
}

/* --- reading --- */

static enum step_next pprompt_read(struct told *t)
{
    struct prompt_found p;

    if (!prompt_found(t, &p)) {
        return STEP_REFUSED;
    }
    return pprompt_answer(t, &p,
                          t->part[1].n > 0 ? prompt_version(&p.spec, t->part[1]) : &p.spec.newest);
}

enum step_next phoenix_prompt(struct told *t)
{
    return prompt_find(t, phoenix_id_of(t, t->part[0], "Prompt"), pprompt_read);
}

static enum step_next pprompt_read_all(struct told *t)
{
    struct prompt_found p;
    struct jsonw w;
    struct buf out;

    if (!prompt_found(t, &p)) {
        return STEP_REFUSED;
    }
    phoenix_open_data(&w, &out);
    jsonw_arr(&w);
    pprompt_write(t, &w, &p, &p.spec.newest);
    for (size_t i = p.spec.n_older; i > 0; i--) {
        pprompt_write(t, &w, &p, &p.spec.older[i - 1]);
    }
    return phoenix_close_list(t, &w, NULL);
}

enum step_next phoenix_prompt_versions(struct told *t)
{
    return prompt_find(t, phoenix_id_of(t, t->part[0], "Prompt"), pprompt_read_all);
}

/* "2:greet" */
static bool pprompt_id(struct told *t, struct slice *ret_no, struct slice *ret_name)
{
    *ret_name = phoenix_id_of(t, t->part[0], "PromptVersion");
    return scan_token(ret_name, ':', 20, ret_no) == 0;
}

static enum step_next pprompt_read_id(struct told *t)
{
    struct slice no, name;
    struct prompt_found p;

    if (!prompt_found(t, &p)) {
        return STEP_REFUSED;
    }
    return pprompt_answer(t, &p, pprompt_id(t, &no, &name) ? prompt_version(&p.spec, no) : NULL);
}

enum step_next phoenix_prompt_by_id(struct told *t)
{
    struct slice no, name;

    return pprompt_id(t, &no, &name)
               ? prompt_find(t, name, pprompt_read_id)
               : req_fail(t->req, 404, "not_found", "There is no such version of a prompt.");
}

enum step_next phoenix_prompts(struct told *t)
{
    const struct view_prompt *p;
    struct jsonw w;
    struct buf out;

    phoenix_open_data(&w, &out);
    jsonw_arr(&w);
    for (size_t at = 0; (p = view_prompt_next(t->req->view, t->req->key, &at)) != NULL;) {
        jsonw_obj(&w);
        phoenix_write_id(&w, "id", "Prompt", p->name);
        jsonw_kslice(&w, "name", p->spec.n_aliases > 0 ? p->spec.aliases[0] : p->name);
        jsonw_key(&w, "description");
        jsonw_null(&w);
        jsonw_key(&w, "source_prompt_id");
        jsonw_null(&w);
        jsonw_obj_end(&w);
    }
    return phoenix_close_list(t, &w, NULL);
}

/* --- writing --- */

static enum step_next pprompt_added(struct told *t)
{
    struct prompt_found p;

    return prompt_found(t, &p) ? pprompt_answer(t, &p, &p.spec.newest) : STEP_REFUSED;
}

static struct slice pprompt_config(struct told *t, yyjson_val *version)
{
    struct slice config;
    struct jsonw w;
    struct buf b;

    buf_init(&b, 2 * SPEC_BYTES_MAX);
    jsonw_init(&w, &b);
    jsonw_obj(&w);
    for (size_t i = 0; i < ARRAY_LEN(pprompt_kept); i++) {
        struct slice v = told_value(t, version, pprompt_kept[i]);
        if (v.n > 0) {
            told_raw(&w, pprompt_kept[i], v, "null");
        }
    }
    jsonw_obj_end(&w);
    config = arena_slice(t->req->arena, buf_slice(&b));
    buf_deinit(&b);
    return config;
}

enum step_next phoenix_prompt_new(struct told *t)
{
    struct prompt_said p = {.chat = true};
    yyjson_val *root, *version, *invocation;
    yyjson_doc *doc;
    char *type;

    if (!told_json(t, &doc)) {
        return STEP_REFUSED;
    }
    root = yyjson_doc_get_root(doc);
    version = yyjson_obj_get(root, "version");
    invocation = yyjson_obj_get(version, "invocation_parameters");
    type = arena_strdup(t->req->arena, json_slice(yyjson_obj_get(invocation, "type")));
    p.name = told_text(t, yyjson_obj_get(root, "prompt"), "name");
    p.model = told_text(t, version, "model_name");
    p.note = told_text(t, version, "description");
    p.messages = told_value(t, yyjson_obj_get(version, "template"), "messages");
    p.params = yyjson_obj_size(yyjson_obj_get(invocation, type)) > 0
                   ? told_value(t, invocation, type)
                   : SLICE("");
    p.config = pprompt_config(t, version);
    yyjson_doc_free(doc);
    return prompt_add(t, &p, pprompt_added);
}

static enum step_next pprompt_tagged(struct told *t)
{
    struct prompt_found p;

    return prompt_found(t, &p) ? told_say(t, 204, "application/json", SLICE("")) : STEP_REFUSED;
}

enum step_next phoenix_prompt_tag(struct told *t)
{
    struct slice no, name, label;
    yyjson_doc *doc;
    uint64_t number;

    if (!told_json(t, &doc)) {
        return STEP_REFUSED;
    }
    label = told_value(t, yyjson_doc_get_root(doc), "name");
    yyjson_doc_free(doc);
    if (!pprompt_id(t, &no, &name) || scan_u64(no, INT64_MAX, &number) != 0 || label.n == 0) {
        return req_fail(t->req, 404, "not_found", "There is no such version of a prompt.");
    }
    return prompt_mark(t, name, number,
                       slice_str(arena_printf(t->req->arena, "[%.*s]", SLICE_FMT(label))),
                       pprompt_tagged);
}

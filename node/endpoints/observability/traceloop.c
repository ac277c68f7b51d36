/* Traceloop's prompts and annotations. Every process polls for all prompts every few seconds, so
 * they are served from memory. */
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/jsonw.h"
#include "node/endpoints/observability/prompt.h"
#include "node/endpoints/observability/sdk.h"

/* --- prompts --- */

static void tprompt_config(struct jsonw *w, const struct spec_prompt_text *v)
{
    static const struct {
        const char *name, *otherwise; /* Without a default, the field is omitted. */
    } params[] = {{"temperature", "1"},
                  {"top_p", "1"},
                  {"stop", "[]"},
                  {"frequency_penalty", "0"},
                  {"presence_penalty", "0"},
                  {"max_tokens", NULL},
                  {"tool_choice", NULL},
                  {"tools", NULL},
                  {"response_format", NULL}};
    yyjson_doc *doc = NULL;

    if (v->params.n > 0) {
        (void)json_parse_raw_numbers(v->params, &doc, NULL);
    }
    jsonw_key(w, "llm_config");
    jsonw_obj(w);
    jsonw_kstr(w, "mode", "chat");
    jsonw_kslice(w, "model", v->model);
    for (size_t i = 0; i < ARRAY_LEN(params); i++) {
        yyjson_val *of = yyjson_obj_get(yyjson_doc_get_root(doc), params[i].name);
        size_t n = 0;
        char *json = of != NULL ? yyjson_val_write(of, 0, &n) : NULL;
        if (json != NULL || params[i].otherwise != NULL) {
            jsonw_key(w, params[i].name);
            jsonw_raw(w, json != NULL ? slice_of(json, n) : slice_str(params[i].otherwise));
        }
        free(json);
    }
    jsonw_obj_end(w);
    yyjson_doc_free(doc);
}

static void tprompt_messages(struct jsonw *w, const struct spec_prompt_text *v)
{
    yyjson_doc *doc = NULL;
    yyjson_val *one;
    size_t i, n;

    if (v->messages.n > 0) {
        (void)json_parse_raw_numbers(v->messages, &doc, NULL);
    }
    jsonw_key(w, "messages");
    jsonw_arr(w);
    yyjson_arr_foreach(yyjson_doc_get_root(doc), i, n, one)
    {
        yyjson_val *content = yyjson_obj_get(one, "content");
        size_t len = 0;
        char *json = content != NULL ? yyjson_val_write(content, 0, &len) : NULL;
        jsonw_obj(w);
        jsonw_ku64(w, "index", i);
        jsonw_kslice(w, "role", json_slice(yyjson_obj_get(one, "role")));
        jsonw_key(w, "template");
        jsonw_raw(w, json != NULL ? slice_of(json, len) : SLICE("\"\""));
        jsonw_key(w, "variables");
        jsonw_raw(w, SLICE("[]"));
        jsonw_obj_end(w);
        free(json);
    }
    jsonw_arr_end(w);
    yyjson_doc_free(doc);
}

static void tprompt_number(struct jsonw *w, const char *key, int64_t no)
{
    char text[24];

    (void)snprintf(text, sizeof text, "v%lld", (long long)no);
    jsonw_kstr(w, key, text);
}

static void tprompt_version(struct jsonw *w, const struct view_prompt *p,
                            const struct spec_prompt_text *v)
{
    struct slice label = SLICE("");

    for (size_t i = 0; i < p->spec.n_labels; i++) {
        label = p->spec.labels[i].no == v->no ? p->spec.labels[i].name : label;
    }
    jsonw_obj(w);
    tprompt_number(w, "id", v->no);
    tprompt_number(w, "hash", v->no);
    jsonw_ki64(w, "version", v->no);
    sdk_write_optional(w, "name", label);
    row_json_time(w, "created_at", p->changed_us);
    jsonw_kstr(w, "provider", "openai");
    jsonw_kstr(w, "templating_engine", "jinja2"); /* Jinja2 also writes {{name}}. */
    tprompt_messages(w, v);
    tprompt_config(w, v);
    jsonw_obj_end(w);
}

static void tprompt_write(struct sdk_request *t, struct jsonw *w, const struct view_prompt *p,
                          struct slice key)
{
    const struct spec_prompt_text *now = prompt_version(&p->spec, SLICE(""));

    jsonw_obj(w);
    jsonw_kslice(w, "id", p->name);
    jsonw_kslice(w, "key", key);
    jsonw_key(w, "versions");
    jsonw_arr(w);
    for (size_t i = 0; i <= p->spec.n_older; i++) {
        struct spec_prompt_text v = i == 0 ? p->spec.newest : p->spec.older[i - 1];
        if (prompt_resolve_plain(t, p->name, &v, true)) {
            tprompt_version(w, p, &v);
        }
    }
    jsonw_arr_end(w);
    jsonw_key(w, "target");
    jsonw_obj(w);
    jsonw_kslice(w, "id", p->name);
    row_json_time(w, "updated_at", p->changed_us);
    jsonw_kslice(w, "prompt_id", p->name);
    tprompt_number(w, "version", (now != NULL ? now : &p->spec.newest)->no);
    jsonw_obj_end(w);
    row_json_time(w, "created_at", p->changed_us);
    row_json_time(w, "updated_at", p->changed_us);
    jsonw_obj_end(w);
}

static enum step_result traceloop_prompts(struct sdk_request *t)
{
    const struct view_prompt *p;
    struct jsonw w;
    struct buf out;

    sdk_list_begin(&w, &out, "prompts");
    for (size_t at = 0; (p = view_prompt_next(t->req->view, t->req->caller.key, &at)) != NULL;) {
        tprompt_write(t, &w, p, p->name);
        /* The SDK resolves names itself, so list each alias. */
        for (size_t i = 0; i < p->spec.n_aliases; i++) {
            tprompt_write(t, &w, p, p->spec.aliases[i]);
        }
    }
    jsonw_arr_end(&w);
    jsonw_kstr(&w, "environment", "production");
    jsonw_obj_end(&w);
    return sdk_respond(t, 200, &out);
}

/* No content is removed from spans. */
static enum step_result traceloop_allowed(struct sdk_request *t)
{
    return sdk_respond_as(t, 200, "application/json",
                          SLICE("{\"associationPropertyAllowList\":[]}"));
}

/* --- feedback: {"entity_instance_id", "tags": {"score": 5}} --- */

/* in->like has the task as its name, and the id of the request. */
static void tscore_add(struct intake *in, struct slice entity, struct slice tag, yyjson_val *v,
                       bool only)
{
    struct row r = in->like;
    size_t n = 0;
    char *json = NULL;

    if (in->ingest->write.rows.full) {
        return;
    }
    r.kind = ROW_SCORE;
    r.at_us = r.seen_us;
    r.session = entity;
    r.name =
        only ? r.name
             : slice_str(arena_printf(&in->arena, "%.*s.%.*s", SLICE_FMT(r.name), SLICE_FMT(tag)));
    r.id = slice_str(arena_printf(&in->arena, "%.*s:%.*s", SLICE_FMT(r.id), SLICE_FMT(tag)));
    if (yyjson_is_raw(v)) {
        r.model_asked = SLICE("NUMERIC");
        r.output = slice_of(yyjson_get_raw(v), yyjson_get_len(v));
    } else {
        json = yyjson_is_str(v) ? NULL : yyjson_val_write(v, 0, &n);
        r.model_asked = SLICE("CATEGORICAL");
        r.output = json != NULL ? slice_of(json, n) : json_slice(v);
    }
    row_add(&in->ingest->write.rows, &r);
    free(json);
}

static void tscore_read(struct intake *in)
{
    yyjson_val *root = intake_json(in), *tags = yyjson_obj_get(root, "tags"), *key, *v;
    struct slice entity = json_slice(yyjson_obj_get(root, "entity_instance_id"));
    size_t i, n;

    in->n_items = yyjson_obj_size(tags);
    if (root != NULL && (entity.n == 0 || in->n_items == 0)) {
        intake_refuse(in, 400, "entity_instance_id and tags are required.");
        return;
    }
    yyjson_obj_foreach(tags, i, n, key, v)
    {
        tscore_add(in, entity, json_slice(key), v, in->n_items == 1);
    }
    buf_add_slice(&in->ingest->response, jsonw_single(&in->arena, "id", in->like.id));
}

static enum step_result traceloop_annotation(struct sdk_request *t)
{
    struct intake *in = sdk_intake(t, tscore_read);

    in->like.id = arena_slice(&in->arena, slice_str(t->req->id));
    in->like.name = arena_slice(&in->arena, t->params[0]);
    return intake_run(in, &t->pending);
}

SDK_HANDLER(traceloop_prompts, SDK_NEEDS_NOTHING);
SDK_HANDLER(traceloop_allowed, SDK_NEEDS_NOTHING);
SDK_HANDLER(traceloop_annotation, SDK_NEEDS_INTAKE);

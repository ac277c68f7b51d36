/* Prompts of the cluster as Langfuse's SDKs read and write them. A prompt of one message by the
 * user is a text there, any other a chat. */
#include "node/endpoints/observability/calls.h"
#include "node/endpoints/observability/prompt.h"

/* What was sent; else the request's fields and the model that are kept with the text. */
static void lprompt_config(struct jsonw *w, const struct spec_prompt_text *t)
{
    jsonw_key(w, "config");
    if (t->config.n > 0 || t->model.n == 0) {
        jsonw_raw(w, t->config.n > 0 ? t->config : t->params.n > 0 ? t->params : SLICE("{}"));
        return;
    }
    jsonw_obj(w);
    jsonw_kslice(w, "model", t->model);
    if (t->params.n > 0) {
        jsonw_key(w, "params");
        jsonw_raw(w, t->params);
    }
    jsonw_obj_end(w);
}

static void lprompt_labels(struct jsonw *w, const struct spec_prompt *p, int64_t no)
{
    jsonw_key(w, "labels");
    jsonw_arr(w);
    for (size_t i = 0; i < p->n_labels; i++) {
        if (p->labels[i].no == no || no == 0) {
            jsonw_slice(w, p->labels[i].name);
        }
    }
    if (no == p->newest.no || no == 0) {
        jsonw_str(w, "latest");
    }
    jsonw_arr_end(w);
}

static void lprompt_tags(struct jsonw *w, const struct spec_prompt *p)
{
    jsonw_key(w, "tags");
    jsonw_arr(w);
    for (size_t i = 0; i < p->n_tags; i++) {
        jsonw_slice(w, p->tags[i]);
    }
    jsonw_arr_end(w);
}

static enum step_next lprompt_answer(struct told *t, int status, const struct prompt_found *p,
                                     const struct spec_prompt_text *v)
{
    struct slice text = SLICE("");
    bool is_text;
    struct jsonw w;
    struct buf out;

    buf_init(&out, 4 * SPEC_BYTES_MAX);
    jsonw_init(&w, &out);
    jsonw_obj(&w);
    jsonw_kslice(&w, "name", p->as); /* It may have several. */
    jsonw_ki64(&w, "version", v->no);
    is_text = prompt_is_text(v, t->req->arena, &text);
    jsonw_kstr(&w, "type", is_text ? "text" : "chat");
    if (is_text) {
        jsonw_kslice(&w, "prompt", text);
    } else {
        told_raw(&w, "prompt", v->messages, "[]");
    }
    lprompt_config(&w, v);
    lprompt_labels(&w, &p->spec, v->no);
    lprompt_tags(&w, &p->spec);
    told_opt(&w, "commitMessage", v->note);
    jsonw_obj_end(&w);
    return told_answer(t, status, &out);
}

static enum step_next lprompt_read(struct told *t)
{
    struct slice version = told_param(t, "version"), label = told_param(t, "label");
    const struct spec_prompt_text *v;
    struct prompt_found p;

    if (!prompt_found(t, &p)) {
        return STEP_REFUSED;
    }
    v = prompt_version(&p.spec, version.n > 0 ? version : label);
    if (v == NULL) {
        return req_fail(t->req, 404, "not_found",
                        "There is no prompt %.*s of that version or label.", SLICE_FMT(p.as));
    }
    return lprompt_answer(t, 200, &p, v);
}

enum step_next langfuse_prompt(struct told *t)
{
    return prompt_find(t, t->part[0], lprompt_read);
}

/* --- all of them --- */

static void lprompt_one(struct jsonw *w, const struct view_prompt *p)
{
    jsonw_obj(w);
    jsonw_kslice(w, "name", p->spec.n_aliases > 0 ? p->spec.aliases[0] : p->name);
    jsonw_kstr(w, "type", "chat");
    jsonw_key(w, "versions");
    jsonw_arr(w);
    for (size_t i = 0; i < p->spec.n_older; i++) {
        jsonw_i64(w, p->spec.older[i].no);
    }
    jsonw_i64(w, p->spec.newest.no);
    jsonw_arr_end(w);
    lprompt_labels(w, &p->spec, 0);
    lprompt_tags(w, &p->spec);
    row_json_time(w, "lastUpdatedAt", p->changed_us);
    jsonw_key(w, "lastConfig");
    jsonw_raw(w, p->spec.newest.config.n > 0 ? p->spec.newest.config : SLICE("{}"));
    jsonw_obj_end(w);
}

enum step_next langfuse_prompts(struct told *t)
{
    uint64_t page = told_param_u64(t, "page", 1, UINT32_MAX);
    uint64_t limit = told_param_u64(t, "limit", 50, 100), n = 0;
    struct slice name = told_param(t, "name");
    const struct view_prompt *p;
    struct jsonw w;
    struct buf out;

    told_list(&w, &out, "data");
    for (size_t at = 0; (p = view_prompt_next(t->req->view, t->req->key, &at)) != NULL;) {
        if (name.n > 0 && view_prompt_find(t->req->view, t->req->key, name) != p) {
            continue;
        }
        if (n >= (page - 1) * limit && n < page * limit) {
            lprompt_one(&w, p);
        }
        n++;
    }
    return told_list_end(t, &w, &out, page, limit, n);
}

/* --- writing --- */

/* A text is what the user says; a chat is a list of messages. False: refused. */
static bool lprompt_messages(struct told *t, yyjson_val *body, struct prompt_said *p)
{
    yyjson_val *text = yyjson_obj_get(body, "prompt");
    struct jsonw w;
    struct buf b;

    if (yyjson_is_arr(text)) {
        p->messages = told_value(t, body, "prompt");
        p->chat = true;
        return true;
    }
    if (!yyjson_is_str(text)) {
        (void)req_fail(t->req, 400, "invalid_request",
                       "prompt: expected a text or a list of messages.");
        return false;
    }
    buf_init(&b, 2 * SPEC_BYTES_MAX);
    jsonw_init(&w, &b);
    jsonw_arr(&w);
    jsonw_obj(&w);
    jsonw_kstr(&w, "role", "user");
    jsonw_kslice(&w, "content", json_slice(text));
    jsonw_obj_end(&w);
    jsonw_arr_end(&w);
    p->messages = arena_slice(t->req->arena, buf_slice(&b));
    buf_deinit(&b);
    return true;
}

static enum step_next lprompt_added(struct told *t)
{
    struct prompt_found p;

    return prompt_found(t, &p) ? lprompt_answer(t, 201, &p, &p.spec.newest) : STEP_REFUSED;
}

enum step_next langfuse_prompt_new(struct told *t)
{
    struct prompt_said p = {.chat = false};
    yyjson_val *root;
    yyjson_doc *doc;
    bool good;

    if (!told_json(t, &doc)) {
        return STEP_REFUSED;
    }
    root = yyjson_doc_get_root(doc);
    p.name = told_text(t, root, "name");
    p.config = told_value(t, root, "config");
    p.params = told_value(t, root, "params"); /* Ours, for `quoratectl import`. */
    p.model = told_text(t, yyjson_obj_get(root, "config"), "model");
    p.note = told_text(t, root, "commitMessage");
    p.labels = told_value(t, root, "labels");
    p.tags = told_value(t, root, "tags");
    good = lprompt_messages(t, root, &p);
    yyjson_doc_free(doc);
    return good ? prompt_add(t, &p, lprompt_added) : STEP_REFUSED;
}

static enum step_next lprompt_marked(struct told *t)
{
    const struct spec_prompt_text *v;
    struct prompt_found p;

    if (!prompt_found(t, &p)) {
        return STEP_REFUSED;
    }
    v = prompt_version(&p.spec, t->part[1]);
    return lprompt_answer(t, 200, &p, v != NULL ? v : &p.spec.newest);
}

enum step_next langfuse_prompt_label(struct told *t)
{
    struct slice labels;
    yyjson_doc *doc;
    uint64_t no;

    if (!told_json(t, &doc)) {
        return STEP_REFUSED;
    }
    labels = told_value(t, yyjson_doc_get_root(doc), "newLabels");
    yyjson_doc_free(doc);
    if (labels.n == 0 || labels.p[0] != '[' || scan_u64(t->part[1], INT64_MAX, &no) != 0) {
        return req_fail(t->req, 400, "invalid_request",
                        "newLabels: expected a list of labels, for a version by its number.");
    }
    return prompt_mark(t, t->part[0], no, labels, lprompt_marked);
}

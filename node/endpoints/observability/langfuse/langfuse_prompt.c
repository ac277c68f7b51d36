/* Langfuse's prompt API. A prompt with a single user message is a "text" prompt there, and any
 * other is a "chat" prompt. */
#include "node/endpoints/observability/langfuse/list.h"
#include "node/endpoints/observability/prompt.h"

/* Writes the config that the SDK sent, or else the stored parameters and model. */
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
        if ((p->labels[i].no == no || no == 0) &&
            !slice_eq(p->labels[i].name, SLICE(PROMPT_WITHDRAWN))) {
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

static enum step_result lprompt_respond(struct sdk_request *t, int status,
                                        const struct prompt_found *p,
                                        const struct spec_prompt_text *v)
{
    struct slice text = SLICE("");
    bool is_text;
    struct jsonw w;
    struct buf out;

    buf_init(&out, 4 * SPEC_BYTES_MAX);
    jsonw_init(&w, &out);
    jsonw_obj(&w);
    jsonw_kslice(&w, "name", p->as); /* A prompt can have several names. */
    jsonw_ki64(&w, "version", v->no);
    is_text = prompt_is_text(v, t->req->arena, &text);
    jsonw_kstr(&w, "type", is_text ? "text" : "chat");
    if (is_text) {
        jsonw_kslice(&w, "prompt", text);
    } else {
        sdk_write_raw(&w, "prompt", v->messages, "[]");
    }
    lprompt_config(&w, v);
    lprompt_labels(&w, &p->spec, v->no);
    lprompt_tags(&w, &p->spec);
    sdk_write_optional(&w, "commitMessage", v->note);
    jsonw_obj_end(&w);
    return sdk_respond(t, status, &out);
}

static enum step_result lprompt_read(struct sdk_request *t)
{
    struct slice version = sdk_param(t, "version"), label = sdk_param(t, "label");
    const struct spec_prompt_text *stored;
    struct spec_prompt_text v;
    struct prompt_found p;

    if (!prompt_found(t, &p)) {
        return STEP_REFUSED;
    }
    /* Where labels are in use, a version that only has "staging" is a draft and is not served. */
    if (label.n == 0 && p.spec.n_labels > 0) {
        label = SLICE("production");
    }
    stored = prompt_version(&p.spec, version.n > 0 ? version : label);
    if (stored == NULL) {
        return req_fail(t->req, 404, "not_found",
                        "Prompt \"%.*s\" not found with this version or label.", SLICE_FMT(p.as));
    }
    v = *stored;
    return slice_ieq(sdk_param(t, "resolve"), SLICE("false")) || prompt_resolve(t, p.as, &v)
               ? lprompt_respond(t, 200, &p, &v)
               : STEP_REFUSED;
}

static enum step_result langfuse_prompt(struct sdk_request *t)
{
    return prompt_find(t, t->params[0], lprompt_read);
}

/* --- listing --- */

struct lprompt_filter {
    struct slice name, label, tag;
    uint64_t from_us, to_us;
};

/* With a label, only the version that has it is shown. */
static void lprompt_one(struct sdk_request *t, struct jsonw *w, const struct view_prompt *p,
                        struct slice label)
{
    const struct spec_prompt_text *last =
        label.n > 0 ? prompt_version(&p->spec, label) : &p->spec.newest;
    struct slice text;

    jsonw_obj(w);
    jsonw_kslice(w, "name", p->spec.n_aliases > 0 ? p->spec.aliases[0] : p->name);
    jsonw_kstr(w, "type", prompt_is_text(last, t->req->arena, &text) ? "text" : "chat");
    jsonw_key(w, "versions");
    jsonw_arr(w);
    for (size_t i = 0; i < p->spec.n_older && label.n == 0; i++) {
        jsonw_i64(w, p->spec.older[i].no);
    }
    jsonw_i64(w, last->no);
    jsonw_arr_end(w);
    lprompt_labels(w, &p->spec, label.n > 0 ? last->no : 0);
    lprompt_tags(w, &p->spec);
    row_json_time(w, "lastUpdatedAt", p->changed_us);
    sdk_write_raw(w, "lastConfig", last->config, "{}");
    jsonw_obj_end(w);
}

static bool lprompt_matches(struct sdk_request *t, const struct lprompt_filter *f,
                            const struct view_prompt *p)
{
    bool has_tag = f->tag.n == 0;

    for (size_t i = 0; i < p->spec.n_tags; i++) {
        has_tag = has_tag || slice_eq(p->spec.tags[i], f->tag);
    }
    return has_tag && p->changed_us >= f->from_us && p->changed_us < f->to_us &&
           (f->label.n == 0 ||
            (prompt_label_ok(f->label) && prompt_version(&p->spec, f->label) != NULL)) &&
           (f->name.n == 0 || view_prompt_find(t->req->view, t->req->caller.key, f->name) == p);
}

static bool lprompt_time(struct sdk_request *t, const char *name, uint64_t *ret_us)
{
    struct slice text = sdk_param(t, name);

    if (text.n > 0 && !url_params_time(t->req->arena, text, &text, ret_us)) {
        (void)req_fail(t->req, 400, "invalid_request", "%s: expected a time.", name);
        return false;
    }
    return true;
}

static enum step_result langfuse_prompts(struct sdk_request *t)
{
    struct lprompt_filter f = {sdk_param(t, "name"), sdk_param(t, "label"), sdk_param(t, "tag"), 0,
                               UINT64_MAX};
    const struct view_prompt *p;
    struct list_page page;

    if (!lprompt_time(t, "fromUpdatedAt", &f.from_us) ||
        !lprompt_time(t, "toUpdatedAt", &f.to_us) ||
        !list_page_begin(t, "name label tag fromUpdatedAt toUpdatedAt", 50, 100, &page)) {
        return STEP_REFUSED;
    }
    for (size_t at = 0; (p = view_prompt_next(t->req->view, t->req->caller.key, &at)) != NULL;) {
        if (lprompt_matches(t, &f, p) && list_page_takes(&page)) {
            lprompt_one(t, &page.w, p, f.label);
        }
    }
    return list_page_end(t, &page);
}

/* --- writing --- */

/* A text becomes one user message, and a chat is a list of messages. Returns false after
 * req_fail(). */
static bool lprompt_messages(struct sdk_request *t, yyjson_val *body, struct prompt_draft *p)
{
    yyjson_val *text = yyjson_obj_get(body, "prompt");
    struct jsonw w;
    struct buf b;

    if (yyjson_is_arr(text)) {
        p->messages = sdk_value(t, body, "prompt");
        p->chat = true;
        return true;
    }
    if (!yyjson_is_str(text)) {
        (void)req_fail(t->req, 400, "invalid_request",
                       "prompt: expected a string or a list of messages.");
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

static enum step_result lprompt_added(struct sdk_request *t)
{
    struct prompt_found p;

    return prompt_found(t, &p) ? lprompt_respond(t, 201, &p, &p.spec.newest) : STEP_REFUSED;
}

static enum step_result langfuse_prompt_new(struct sdk_request *t)
{
    struct prompt_draft p = {.chat = false};
    yyjson_val *root;
    yyjson_doc *doc;
    bool good;

    if (!sdk_json(t, &doc)) {
        return STEP_REFUSED;
    }
    root = yyjson_doc_get_root(doc);
    p.name = sdk_text(t, root, "name");
    p.config = sdk_value(t, root, "config");
    /* This field is an extension for `quoratectl import`. */
    p.params = sdk_value(t, root, "params");
    p.model = sdk_text(t, yyjson_obj_get(root, "config"), "model");
    p.note = sdk_text(t, root, "commitMessage");
    p.labels = sdk_value(t, root, "labels");
    p.tags = sdk_value(t, root, "tags");
    good = lprompt_messages(t, root, &p);
    yyjson_doc_free(doc);
    /* Like Langfuse, reject a prompt whose includes cannot be resolved now. */
    good = good && prompt_resolve(t, p.name, &(struct spec_prompt_text){.messages = p.messages});
    return good ? prompt_add(t, &p, lprompt_added) : STEP_REFUSED;
}

static enum step_result lprompt_marked(struct sdk_request *t)
{
    const struct spec_prompt_text *v;
    struct prompt_found p;

    if (!prompt_found(t, &p)) {
        return STEP_REFUSED;
    }
    v = prompt_version(&p.spec, t->params[1]);
    return v != NULL ? lprompt_respond(t, 200, &p, v)
                     : req_fail(t->req, 404, "not_found", "Prompt version not found.");
}

static bool lprompt_can_remove(yyjson_val *removed, yyjson_val *added)
{
    bool can = yyjson_is_arr(removed);
    struct strmap kept;
    yyjson_val *label;
    size_t i, n;

    strmap_init(&kept);
    (void)strmap_put(&kept, SLICE("latest"), &kept);
    yyjson_arr_foreach(added, i, n, label)
    {
        (void)strmap_put(&kept, json_slice(label), &kept);
    }
    yyjson_arr_foreach(removed, i, n, label)
    {
        can = can && yyjson_is_str(label) && strmap_get(&kept, json_slice(label)) == NULL;
    }
    strmap_deinit(&kept);
    return can;
}

static enum step_result langfuse_prompt_label(struct sdk_request *t)
{
    yyjson_val *body = sdk_body(t);
    const struct slice added = sdk_value(t, body, "newLabels");
    const struct slice removed = sdk_value(t, body, "removeLabels");
    uint64_t no;

    if (body == NULL) {
        return STEP_REFUSED;
    }
    if ((added.n > 0 ? added.p[0] != '[' : removed.n == 0) ||
        scan_u64(t->params[1], INT64_MAX, &no) != 0) {
        return req_fail(t->req, 400, "invalid_request",
                        "newLabels must be a list of labels, and the version in the path "
                        "must be a number.");
    }
    if (removed.n > 0 && !lprompt_can_remove(yyjson_obj_get(body, "removeLabels"),
                                             yyjson_obj_get(body, "newLabels"))) {
        return req_fail(t->req, 400, "invalid_request",
                        "removeLabels: expected a list without \"latest\" or any of newLabels.");
    }
    return prompt_mark(t, t->params[0], no, added, removed, lprompt_marked);
}

static enum step_result lprompt_dropped(struct sdk_request *t)
{
    return sdk_txn_ok(t) ? sdk_respond_empty(t) : STEP_REFUSED;
}

static enum step_result langfuse_prompt_gone(struct sdk_request *t)
{
    const struct slice version = sdk_param(t, "version"), label = sdk_param(t, "label");
    uint64_t no;

    if (!sdk_params_known(t, "version label")) {
        return STEP_REFUSED;
    }
    /* An empty or misplaced value must not delete something else. */
    if (t->query.n > 1 ||
        (t->query.n == 1 && scan_u64(version, INT64_MAX, &no) != 0 && !prompt_label_ok(label))) {
        return req_fail(t->req, 400, "invalid_request", "Give one version, one label, or neither.");
    }
    return prompt_drop(t, t->params[0], version, label, lprompt_dropped);
}

SDK_HANDLER(langfuse_prompt_gone, SDK_NEEDS_NOTHING);
SDK_HANDLER(langfuse_prompts, SDK_NEEDS_NOTHING);
SDK_HANDLER(langfuse_prompt, SDK_NEEDS_NOTHING);
SDK_HANDLER(langfuse_prompt_new, SDK_NEEDS_NOTHING);
SDK_HANDLER(langfuse_prompt_label, SDK_NEEDS_NOTHING);

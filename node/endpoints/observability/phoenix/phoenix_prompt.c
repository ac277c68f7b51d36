/* Phoenix's prompt API. A version's id holds its number and its prompt:
 * base64("PromptVersion:2:greet"). The parts of a template other than its messages are stored in
 * `config`. The descriptions of a prompt and of its tags are documents. */
#include <stdlib.h>

#include "base/check.h"
#include "base/jsonw.h"
#include "node/endpoints/observability/phoenix/phoenix.h"
#include "node/endpoints/observability/prompt.h"
#include "node/endpoints/observability/sdk.h"

#define PPROMPT_NOTES "prompt" /* Keyed by the resource's name, or by NAME@TAG. */

struct pprompt_call {
    struct prompt_found found;
    struct data_rows notes;
    uint64_t no;
    sdk_fn then;
};

static const char *const pprompt_config_keys[] = {
    "model_provider",        "template_type",   "template_format", "tools",
    "invocation_parameters", "response_format", "description"};

static void pprompt_write_config(struct jsonw *w, const struct spec_prompt_text *v)
{
    static const char *const otherwise[] = {"\"OPENAI\"", "\"CHAT\"", "\"MUSTACHE\""};
    yyjson_doc *doc = NULL;
    yyjson_val *config;

    if (v->config.n > 0) {
        (void)json_parse_raw_numbers(v->config, &doc, NULL);
    }
    config = yyjson_doc_get_root(doc);
    for (size_t i = 0; i < ARRAY_LEN(pprompt_config_keys); i++) {
        yyjson_val *of = yyjson_obj_get(config, pprompt_config_keys[i]);
        size_t n = 0;
        char *json = of != NULL ? yyjson_val_write(of, 0, &n) : NULL;
        if (json != NULL || i < ARRAY_LEN(otherwise)) {
            jsonw_key(w, pprompt_config_keys[i]);
            jsonw_raw(w, json != NULL ? slice_of(json, n) : slice_str(otherwise[i]));
        } else if (i == 4) {
            jsonw_key(w, pprompt_config_keys[i]);
            jsonw_obj(w);
            jsonw_kstr(w, "type", "openai");
            sdk_write_raw(w, "openai", v->params, "{}");
            jsonw_obj_end(w);
        }
        free(json);
    }
    yyjson_doc_free(doc);
}

static void pprompt_write(struct sdk_request *t, struct jsonw *w, const struct prompt_found *p,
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
    sdk_write_raw(w, "messages", v->messages, "[]");
    jsonw_obj_end(w);
    pprompt_write_config(w, v);
    jsonw_obj_end(w);
}

static enum step_result pprompt_respond(struct sdk_request *t, const struct prompt_found *p,
                                        const struct spec_prompt_text *v)
{
    struct jsonw w;
    struct buf out;

    phoenix_open_data(&w, &out);
    pprompt_write(t, &w, p, v);
    return phoenix_close_data(t, &w, 200);
}

static enum step_result pprompt_serve(struct sdk_request *t, const struct prompt_found *p,
                                      const struct spec_prompt_text *stored)
{
    struct spec_prompt_text v;

    if (stored == NULL) {
        return req_fail(t->req, 404, "not_found", "Prompt version not found.");
    }
    v = *stored;
    return prompt_resolve_plain(t, p->as, &v, false) ? pprompt_respond(t, p, &v) : STEP_REFUSED;
}

/* --- reading --- */

static enum step_result pprompt_read(struct sdk_request *t)
{
    struct prompt_found p;

    if (!prompt_found(t, &p)) {
        return STEP_REFUSED;
    }
    return pprompt_serve(
        t, &p, t->params[1].n > 0 ? prompt_version(&p.spec, t->params[1]) : &p.spec.newest);
}

static enum step_result phoenix_prompt(struct sdk_request *t)
{
    return prompt_find(t, phoenix_id_of(t, t->params[0], "Prompt"), pprompt_read);
}

static void pprompt_write_listed(struct sdk_request *t, struct jsonw *w, const struct row *r)
{
    (void)t;
    jsonw_raw(w, r->output);
}

static enum step_result pprompt_read_all(struct sdk_request *t)
{
    struct prompt_found p;
    struct row *rows;
    struct jsonw w;
    struct buf out;
    size_t n = 0;

    if (!prompt_found(t, &p)) {
        return STEP_REFUSED;
    }
    rows = arena_alloc(t->req->arena, (p.spec.n_older + 1) * sizeof *rows);
    buf_init(&out, SDK_RESPONSE_BYTES_MAX);
    for (size_t i = p.spec.n_older + 1; i > 0; i--) {
        struct spec_prompt_text v = i > p.spec.n_older ? p.spec.newest : p.spec.older[i - 1];
        if (prompt_resolve_plain(t, p.as, &v, true)) {
            buf_clear(&out);
            jsonw_init(&w, &out);
            pprompt_write(t, &w, &p, &v);
            rows[n++] = (struct row){.id = slice_str(arena_u64(t->req->arena, (uint64_t)v.no)),
                                     .output = arena_slice(t->req->arena, buf_slice(&out))};
        }
    }
    buf_deinit(&out);
    return phoenix_respond_page(t, rows, n, pprompt_write_listed);
}

static enum step_result phoenix_prompt_versions(struct sdk_request *t)
{
    return prompt_find(t, phoenix_id_of(t, t->params[0], "Prompt"), pprompt_read_all);
}

/* Parses an id such as "2:greet". */
static bool pprompt_id(struct sdk_request *t, struct slice *ret_no, struct slice *ret_name)
{
    *ret_name = phoenix_id_of(t, t->params[0], "PromptVersion");
    return scan_token(ret_name, ':', 20, ret_no) == 0;
}

static enum step_result pprompt_read_id(struct sdk_request *t)
{
    struct slice no, name;
    struct prompt_found p;

    if (!prompt_found(t, &p)) {
        return STEP_REFUSED;
    }
    return pprompt_serve(t, &p, pprompt_id(t, &no, &name) ? prompt_version(&p.spec, no) : NULL);
}

static enum step_result phoenix_prompt_by_id(struct sdk_request *t)
{
    struct slice no, name;

    return pprompt_id(t, &no, &name)
               ? prompt_find(t, name, pprompt_read_id)
               : req_fail(t->req, 404, "not_found", "Prompt version not found.");
}

/* --- descriptions --- */

static struct pprompt_call *pprompt_call_new(struct sdk_request *t, sdk_fn then)
{
    struct pprompt_call *c = t->ctx = arena_zalloc(t->req->arena, sizeof *c);

    c->then = then;
    return c;
}

/* Continues with c->then once the prompt and the descriptions are known. */
static enum step_result pprompt_read_notes(struct sdk_request *t)
{
    struct pprompt_call *c = t->ctx;

    if (!prompt_found(t, &c->found)) {
        return STEP_REFUSED;
    }
    c->found.name = arena_slice(t->req->arena, c->found.name);
    return phoenix_documents(t, SLICE(""), PPROMPT_NOTES, &c->notes, c->then);
}

static struct row pprompt_notes(struct sdk_request *t, struct slice name, struct slice tag)
{
    const struct pprompt_call *c = t->ctx;
    const struct slice key = slice_str(arena_printf(t->req->arena, "%.*s%s%.*s", SLICE_FMT(name),
                                                    tag.n > 0 ? "@" : "", SLICE_FMT(tag)));
    const struct row *stored = phoenix_by_key(&c->notes, key);

    return stored != NULL ? *stored : phoenix_document(t, SLICE(""), PPROMPT_NOTES, key);
}

static struct row pprompt_row(struct sdk_request *t, struct slice name, const struct spec_prompt *p)
{
    struct row r = pprompt_notes(t, name, SLICE(""));

    r.name = p->n_aliases > 0 ? p->aliases[0] : name;
    return r;
}

static void pprompt_write_notes(struct sdk_request *t, struct jsonw *w, const struct row *r)
{
    (void)t;
    jsonw_obj(w);
    phoenix_write_id(w, "id", "Prompt", r->identifier);
    jsonw_kslice(w, "name", r->name);
    phoenix_write_member(w, r, "description", "null");
    phoenix_write_member(w, r, "metadata", "{}");
    sdk_write_optional(w, "source_prompt_id", SLICE(""));
    jsonw_obj_end(w);
}

static enum step_result pprompt_list(struct sdk_request *t)
{
    const struct view_prompt *p;
    struct row *rows;
    size_t n = 0;

    for (size_t at = 0; view_prompt_next(t->req->view, t->req->caller.key, &at) != NULL;) {
        n++;
    }
    rows = arena_alloc(t->req->arena, (n + 1) * sizeof *rows);
    n = 0;
    for (size_t at = 0; (p = view_prompt_next(t->req->view, t->req->caller.key, &at)) != NULL;) {
        rows[n++] = pprompt_row(t, p->name, &p->spec);
    }
    return phoenix_respond_page(t, rows, n, pprompt_write_notes);
}

static enum step_result phoenix_prompts(struct sdk_request *t)
{
    return sdk_params_known(t, "cursor limit")
               ? phoenix_documents(t, SLICE(""), PPROMPT_NOTES, &pprompt_call_new(t, NULL)->notes,
                                   pprompt_list)
               : STEP_REFUSED;
}

/* Stores the members @keys of @from in @notes, and responds with what @write makes of them. */
static enum step_result pprompt_store(struct sdk_request *t, struct row notes, yyjson_val *from,
                                      const char *keys, phoenix_writer write)
{
    struct ingest *k;

    if (!phoenix_patch(t, &notes, from, keys)) {
        return STEP_REFUSED;
    }
    k = sdk_ingest_new(t);
    row_add(&k->write.rows, &notes);
    return phoenix_store(t, k, &notes, write);
}

static enum step_result pprompt_update(struct sdk_request *t)
{
    const struct pprompt_call *c = t->ctx;

    return sdk_body(t) != NULL
               ? pprompt_store(t, pprompt_row(t, c->found.name, &c->found.spec), sdk_body(t),
                               "description metadata", pprompt_write_notes)
               : STEP_REFUSED;
}

static enum step_result phoenix_prompt_update(struct sdk_request *t)
{
    (void)pprompt_call_new(t, pprompt_update);
    return prompt_find(t, phoenix_id_of(t, t->params[0], "Prompt"), pprompt_read_notes);
}

static enum step_result pprompt_drop_notes(struct sdk_request *t)
{
    const struct pprompt_call *c = t->ctx;
    struct ingest *k = NULL;

    if (!sdk_txn_ok(t)) {
        return STEP_REFUSED;
    }
    for (size_t i = 0; i < c->notes.n; i++) {
        const struct slice key = c->notes.v[i].identifier;

        if (slice_eq(slice_of(key.p, slice_find(key, '@')), c->found.name)) {
            k = k != NULL ? k : sdk_ingest_new(t);
            phoenix_remove(&k->write.rows, &c->notes.v[i]);
        }
    }
    return k != NULL ? phoenix_store(t, k, NULL, NULL) : sdk_respond_empty(t);
}

static enum step_result pprompt_drop(struct sdk_request *t)
{
    return prompt_drop(t, phoenix_id_of(t, t->params[0], "Prompt"), SLICE(""), SLICE(""),
                       pprompt_drop_notes);
}

static enum step_result phoenix_prompt_gone(struct sdk_request *t)
{
    (void)pprompt_call_new(t, pprompt_drop);
    return prompt_find(t, phoenix_id_of(t, t->params[0], "Prompt"), pprompt_read_notes);
}

/* --- new versions --- */

static void pprompt_write_added(struct sdk_request *t, struct jsonw *w, const struct row *unused)
{
    const struct pprompt_call *c = t->ctx;

    (void)unused;
    pprompt_write(t, w, &c->found, &c->found.spec.newest);
}

/* As in Phoenix, only the first version describes the prompt. */
static enum step_result pprompt_added(struct sdk_request *t)
{
    yyjson_val *prompt = yyjson_obj_get(sdk_body(t), "prompt");
    struct pprompt_call *c = pprompt_call_new(t, NULL);

    if (!prompt_found(t, &c->found)) {
        return STEP_REFUSED;
    }
    if (c->found.spec.newest.no > 1 || !phoenix_has_documents(t) ||
        sdk_text(t, prompt, "description").n +
                yyjson_obj_size(yyjson_obj_get(prompt, "metadata")) ==
            0) {
        return phoenix_respond(t, NULL, pprompt_write_added);
    }
    return pprompt_store(t, pprompt_notes(t, c->found.name, SLICE("")), prompt,
                         "description metadata", pprompt_write_added);
}

static struct slice pprompt_config(struct sdk_request *t, yyjson_val *version)
{
    struct slice config;
    struct jsonw w;
    struct buf b;

    buf_init(&b, 2 * SPEC_BYTES_MAX);
    jsonw_init(&w, &b);
    jsonw_obj(&w);
    for (size_t i = 0; i < ARRAY_LEN(pprompt_config_keys); i++) {
        struct slice v = sdk_value(t, version, pprompt_config_keys[i]);
        if (v.n > 0) {
            sdk_write_raw(&w, pprompt_config_keys[i], v, "null");
        }
    }
    jsonw_obj_end(&w);
    config = arena_slice(t->req->arena, buf_slice(&b));
    buf_deinit(&b);
    return config;
}

static enum step_result phoenix_prompt_new(struct sdk_request *t)
{
    struct prompt_draft p = {.chat = true};
    yyjson_val *root = sdk_body(t), *version, *invocation;
    char *type;

    if (root == NULL) {
        return STEP_REFUSED;
    }
    version = yyjson_obj_get(root, "version");
    invocation = yyjson_obj_get(version, "invocation_parameters");
    type = arena_strdup(t->req->arena, json_slice(yyjson_obj_get(invocation, "type")));
    p.name = sdk_text(t, yyjson_obj_get(root, "prompt"), "name");
    p.model = sdk_text(t, version, "model_name");
    p.note = sdk_text(t, version, "description");
    p.messages = sdk_value(t, yyjson_obj_get(version, "template"), "messages");
    p.params = yyjson_obj_size(yyjson_obj_get(invocation, type)) > 0
                   ? sdk_value(t, invocation, type)
                   : SLICE("");
    p.config = pprompt_config(t, version);
    return prompt_add(t, &p, pprompt_added);
}

/* --- tags, which are labels --- */

/* Reads the version in the path. Returns false after req_fail(). */
static bool ptag_version(struct sdk_request *t, sdk_fn then, struct slice *ret_name)
{
    struct pprompt_call *c = pprompt_call_new(t, then);
    struct slice no;

    if (!pprompt_id(t, &no, ret_name) || scan_u64(no, INT64_MAX, &c->no) != 0) {
        (void)req_fail(t->req, 404, "not_found", "Prompt version not found.");
        return false;
    }
    return true;
}

static enum step_result ptag_added(struct sdk_request *t)
{
    struct pprompt_call *c = t->ctx;

    if (!prompt_found(t, &c->found)) {
        return STEP_REFUSED;
    }
    return phoenix_has_documents(t)
               ? pprompt_store(t, pprompt_notes(t, c->found.name, sdk_text(t, sdk_body(t), "name")),
                               sdk_body(t), "description", NULL)
               : sdk_respond_empty(t);
}

static enum step_result phoenix_prompt_tag(struct sdk_request *t)
{
    struct slice name, tag = SLICE("");

    if (!phoenix_name_of(t, sdk_body(t), &tag) || !ptag_version(t, NULL, &name)) {
        return STEP_REFUSED;
    }
    return prompt_mark(t, name, ((const struct pprompt_call *)t->ctx)->no,
                       jsonw_array_of(t->req->arena, sdk_value(t, sdk_body(t), "name")), SLICE(""),
                       ptag_added);
}

static void ptag_write(struct sdk_request *t, struct jsonw *w, const struct row *r)
{
    (void)t;
    jsonw_obj(w);
    phoenix_write_id(w, "id", "PromptVersionTag", r->identifier);
    jsonw_kslice(w, "name", r->name);
    phoenix_write_member(w, r, "description", "null");
    jsonw_obj_end(w);
}

static enum step_result ptag_removed(struct sdk_request *t)
{
    return sdk_txn_ok(t) ? sdk_respond_empty(t) : STEP_REFUSED;
}

static enum step_result ptags_found(struct sdk_request *t)
{
    const struct pprompt_call *c = t->ctx;
    const struct spec_prompt *p = &c->found.spec;
    struct data_rows tags = {.v = arena_alloc(t->req->arena, (p->n_labels + 1) * sizeof *tags.v)};

    if (prompt_version(p, slice_str(arena_u64(t->req->arena, c->no))) == NULL) {
        return req_fail(t->req, 404, "not_found", "Prompt version not found.");
    }
    for (size_t i = 0; i < p->n_labels; i++) {
        tags.v[tags.n] = pprompt_notes(t, c->found.name, p->labels[i].name);
        tags.v[tags.n].name = p->labels[i].name;
        tags.n += ((uint64_t)p->labels[i].no == c->no || t->params[1].n > 0) &&
                  !slice_eq(p->labels[i].name, SLICE(PROMPT_WITHDRAWN));
    }
    if (t->params[1].n == 0) {
        return phoenix_respond_page(t, tags.v, tags.n, ptag_write);
    }
    return phoenix_by_name(&tags, t->params[1]) != NULL
               ? prompt_unmark(t, c->found.name, t->params[1], ptag_removed)
               : phoenix_missing(t, "Tag", t->params[1]);
}

/* Lists the tags of a version, or removes the one in the path from its prompt. */
static enum step_result phoenix_prompt_tags(struct sdk_request *t)
{
    struct slice name;

    return ptag_version(t, ptags_found, &name) ? prompt_find(t, name, pprompt_read_notes)
                                               : STEP_REFUSED;
}

SDK_HANDLER(phoenix_prompt_update, SDK_NEEDS_STORE);
SDK_HANDLER(phoenix_prompt_gone, SDK_NEEDS_NOTHING);
SDK_HANDLER(phoenix_prompt_tags, SDK_NEEDS_NOTHING);
SDK_HANDLER(phoenix_prompts, SDK_NEEDS_NOTHING);
SDK_HANDLER(phoenix_prompt_new, SDK_NEEDS_NOTHING);
SDK_HANDLER(phoenix_prompt, SDK_NEEDS_NOTHING);
SDK_HANDLER(phoenix_prompt_versions, SDK_NEEDS_NOTHING);
SDK_HANDLER(phoenix_prompt_by_id, SDK_NEEDS_NOTHING);
SDK_HANDLER(phoenix_prompt_tag, SDK_NEEDS_NOTHING);

#include "node/filters/prompts.h"

#include <string.h>

#include "base/check.h"
#include "node/filters/compat.h"
#include "node/filters/filters.h"
#include "node/llm/translate/translate.h"
#include "node/pipeline/request/offload/borrow.h"
#include "node/policy/prompts/include.h"
#include "node/policy/prompts/join.h"
#include "node/policy/prompts/template.h"

static const struct slice prompt_preset = {"@preset/", 8};

/* A request's reference to a prompt. Slices are empty when absent. */
struct prompt_ref {
    struct slice id, version;
    struct slice model; /* Overrides the prompt's model. */
    yyjson_val *variables;
    const char *param; /* The request field that names the prompt, for errors. */
    bool theirs;       /* An unknown id may belong to the provider. */
};

/* --- finding the reference --- */

static void prompt_cut_version(struct prompt_ref *q)
{
    size_t at = slice_find(q->id, '@');

    if (at < q->id.n) {
        q->version = slice_of(q->id.p + at + 1, q->id.n - at - 1);
        q->id.n = at;
    }
}

/* Parses "openai/gpt-5@preset/hello". */
static void prompt_of_model(struct slice model, struct prompt_ref *q)
{
    size_t at = slice_search(model, prompt_preset);

    if (at < model.n) {
        q->id = slice_of(model.p + at + prompt_preset.n, model.n - at - prompt_preset.n);
        q->model = slice_of(model.p, at);
        q->param = "model";
        prompt_cut_version(q);
    }
}

static struct slice prompt_number(yyjson_val *v)
{
    return yyjson_is_raw(v) ? slice_of(yyjson_get_raw(v), yyjson_get_len(v)) : json_slice(v);
}

static void prompt_of_body(struct req *r, yyjson_val *body, struct prompt_ref *q)
{
    yyjson_val *prompt = yyjson_obj_get(body, "prompt");

    q->model = json_slice(yyjson_obj_get(body, "model"));
    q->variables = yyjson_obj_get(body, "variables");
    if (r->dialect == DIALECT_RESPONSES && yyjson_is_obj(prompt)) {
        q->id = json_slice(yyjson_obj_get(prompt, "id"));
        q->version = prompt_number(yyjson_obj_get(prompt, "version"));
        q->variables = yyjson_obj_get(prompt, "variables");
        q->param = "prompt";
        q->theirs = true;
    } else if (yyjson_is_str(yyjson_obj_get(body, "prompt_id"))) {
        q->id = json_slice(yyjson_obj_get(body, "prompt_id"));
        q->version = prompt_number(yyjson_obj_get(body, "prompt_version"));
        q->variables = yyjson_obj_get(body, "prompt_variables");
        q->param = "prompt_id";
        q->theirs = compat_filter_options(r) == NULL; /* The provider may be a LiteLLM proxy. */
        if (q->version.n == 0) {
            q->version = json_slice(yyjson_obj_get(body, "prompt_label"));
        }
        prompt_cut_version(q);
    } else {
        prompt_of_model(q->model, q);
        if (q->id.n == 0 && yyjson_is_str(yyjson_obj_get(body, "preset"))) {
            q->id = json_slice(yyjson_obj_get(body, "preset"));
            q->param = "preset";
        }
    }
}

/* --- expanding it --- */

static bool prompt_refuse(struct req *r, const struct prompt_ref *q, int http, const char *what)
{
    (void)req_fail(r, http, "invalid_request", "%s", what);
    r->error.param = q->param;
    return false;
}

/* @why continues "The prompt NAME ...". */
static bool prompt_refuse_text(struct req *r, const struct prompt_ref *q, const char *why)
{
    return prompt_refuse(r, q, 400,
                         arena_printf(r->arena, "The prompt %.*s %s.", SLICE_FMT(q->id), why));
}

/* Prompts are stored as chat completions, so the other APIs need a translation. */
static bool prompt_translate(struct req *r, const struct prompt_ref *q, struct buf *base)
{
    const struct translate_target to = {.dialect = r->dialect,
                                        .model = SLICE("-"),
                                        .one_way = true,
                                        .counts =
                                            r->dialect != DIALECT_GEMINI &&
                                            call_of(r)->api->output == CALL_OUTPUT_TOKEN_COUNT};
    struct translate_error err = {0};
    struct translate *t;
    struct buf out;

    if (r->dialect == DIALECT_OPENAI) {
        return true;
    }
    buf_init(&out, base->cap);
    t = translate_request(r->arena, DIALECT_OPENAI, buf_slice(base), &to, &out, &err);
    buf_deinit(base);
    *base = out;
    if (t == NULL) {
        return prompt_refuse(r, q, 400,
                             arena_printf(r->arena,
                                          "The prompt %.*s cannot be used with this API: %s",
                                          SLICE_FMT(q->id), err.text.text));
    }
    translate_free(t);
    return true;
}

static bool prompt_write(struct req *r, struct prompt_ref *q, yyjson_val *body,
                         const struct spec_prompt_text *text, struct buf *out)
{
    struct template_job job = {
        .text = text, .variables = q->variables, .may_pad = r->dialect != DIALECT_OPENAI};
    struct join_parts parts = {.dialect = r->dialect, .request = body, .model = q->model};
    struct errmsg err = {{0}};
    yyjson_doc *doc = NULL;
    struct buf base;
    bool good;
    int rv;

    if (parts.model.n == 0 && r->dialect != DIALECT_GEMINI) { /* Gemini has it in the path. */
        parts.model = text->model;
    }
    buf_init(&base, r->worker->body_bytes_max);
    rv = template_write(&job, &base, &err);
    good = rv == Q_EINVAL ? prompt_refuse_text(r, q, err.text)
                          : rv == 0 && prompt_translate(r, q, &base) &&
                                json_parse_loose_raw(buf_slice(&base), &doc) == 0;
    if (good) {
        parts.prompt = yyjson_doc_get_root(doc);
        parts.is_padded = job.is_padded;
        join_write(&parts, out);
        good = !out->full;
    }
    if (!good && r->error.http == 0) {
        (void)req_body_too_large(r, r->worker->body_bytes_max);
    }
    yyjson_doc_free(doc);
    buf_deinit(&base);
    return good;
}

static const struct spec_prompt *prompt_spec_of(const void *arg, struct slice name)
{
    const struct req *r = arg;
    const struct view_prompt *p = view_prompt_find(r->view, r->caller.key, name);

    return p != NULL ? &p->spec : NULL;
}

int prompts_filter_include(struct req *r, struct slice name, struct spec_prompt_text *text,
                           struct errmsg *err)
{
    const struct include_source source = {prompt_spec_of, r};

    return include_resolve(&source, name, r->arena, text, err);
}

static const struct spec_prompt_text *prompt_find(struct req *r, const struct prompt_ref *q)
{
    const struct view_prompt *p = view_prompt_find(r->view, r->caller.key, q->id);
    const struct spec_prompt_text *text = p != NULL ? prompt_version(&p->spec, q->version) : NULL;

    if (p == NULL) {
        (void)prompt_refuse(r, q, 404,
                            arena_printf(r->arena, "Prompt \"%.*s\" not found.", SLICE_FMT(q->id)));
    } else if (text == NULL) {
        (void)prompt_refuse(r, q, 404,
                            arena_printf(r->arena, "The prompt %.*s has no version %.*s.",
                                         SLICE_FMT(q->id), SLICE_FMT(q->version)));
    } else {
        r->log.prompt = arena_slice(r->arena, p->name);
        r->log.prompt_version = (uint64_t)text->no;
        record_why(r->record, "prompt %.*s, version %lld", SLICE_FMT(p->name), (long long)text->no);
    }
    return text;
}

static bool prompt_expand(struct req *r, struct prompt_ref *q, yyjson_val *body, struct buf *out)
{
    const struct spec_prompt_text *stored = prompt_find(r, q);
    struct spec_prompt_text text;
    struct errmsg err = {{0}};

    if (stored == NULL) {
        return false;
    }
    if (call_of(r)->api->input != CALL_INPUT_CHAT) {
        return prompt_refuse_text(r, q, "is a conversation, which this endpoint does not take");
    }
    text = *stored;
    return prompts_filter_include(r, q->id, &text, &err) == 0 ? prompt_write(r, q, body, &text, out)
                                                              : prompt_refuse_text(r, q, err.text);
}

static bool prompt_parse_body(struct req *r, struct slice text, yyjson_doc **ret)
{
    if (json_parse_loose_raw(text, ret) != 0 || !yyjson_is_obj(yyjson_doc_get_root(*ret))) {
        (void)req_fail(r, 400, "invalid_request", "The request body must be a JSON object.");
        return false;
    }
    return true;
}

static bool prompt_refuse_unnamed(struct req *r, struct slice id)
{
    (void)req_fail(r, 404, "invalid_request",
                   "Prompt \"%.*s\" not found, and the request names no model.", SLICE_FMT(id));
    return false;
}

bool prompts_filter_expand(struct req *r, struct slice name, struct buf *ret)
{
    struct prompt_ref q = {.id = name, .param = "prompt_id"};
    yyjson_doc *doc = NULL;
    bool ok = prompt_parse_body(r, req_body_text(r), &doc);
    yyjson_val *body = yyjson_doc_get_root(doc);

    buf_init(ret, r->worker->body_bytes_max);
    prompt_cut_version(&q);
    q.model = json_slice(yyjson_obj_get(body, "model"));
    q.variables = yyjson_obj_get(body, "variables");
    ok = ok && (q.id.n > 0 ? prompt_expand(r, &q, body, ret) : prompt_refuse_unnamed(r, q.id));
    yyjson_doc_free(doc);
    return ok;
}

/* --- the filter --- */

/* A cheap search that saves parsing most bodies. */
static bool prompt_may_be_in(const struct call *call, struct slice body)
{
    static const char *const words[] = {"*@preset/*", "preset", "prompt_id"};
    bool found = call->facts->prompts || call->facts->model[0] == '@';

    for (size_t i = 0; i < ARRAY_LEN(words) && !found; i++) {
        found = body_may_have(body_of_text(body), words[i]);
    }
    return found;
}

static enum step_result prompts_rewrite_body(struct req *r)
{
    struct call *call = call_of(r);
    struct body_edit e;
    const struct slice text = body_edit_begin(&e, req_body(r), BODY_SETTINGS);
    const uint64_t room = r->worker->body_bytes_max + text.n;
    struct prompt_ref q = {.param = NULL};
    bool ok = true, expanded = false;
    yyjson_doc *doc = NULL;

    /* The messages that the edit omits count towards the limit too. */
    buf_init(&e.out, room > r->body.data.n_bytes ? room - r->body.data.n_bytes : 0);
    if (prompt_may_be_in(call, text)) {
        ok = prompt_parse_body(r, text, &doc);
    }
    if (ok && doc != NULL) {
        prompt_of_body(r, yyjson_doc_get_root(doc), &q);
        if (q.id.n > 0 && (!q.theirs || view_prompt_find(r->view, r->caller.key, q.id) != NULL)) {
            ok = expanded = prompt_expand(r, &q, yyjson_doc_get_root(doc), &e.out);
        } else if (call->facts->model[0] == 0) {
            ok = prompt_refuse_unnamed(r, q.id);
        }
    }
    yyjson_doc_free(doc);
    return call_edit_end(call, &e, expanded) && ok ? STEP_NEXT : STEP_REFUSED;
}

/* The scanner does not note LiteLLM's fields in Gemini requests. */
static bool prompt_may_be_in_gemini(struct req *r)
{
    size_t at = 0;

    return r->dialect == DIALECT_GEMINI && view_prompt_next(r->view, r->caller.key, &at) != NULL;
}

static enum step_result prompts_rewrite(struct req *r)
{
    struct call *call = call_of(r);
    bool may_name_one = call->facts->prompts || call->facts->litellm ||
                        strchr(call->facts->model, '@') != NULL ||
                        compat_filter_options(r) != NULL || prompt_may_be_in_gemini(r);

    /* A body that came from a prompt is not expanded again. */
    if (!may_name_one || r->log.prompt.n > 0 || call_is_passthrough(call) ||
        r->dialect == DIALECT_BEDROCK) {
        return STEP_NEXT;
    }
    return borrow_step(r, r->body.data.n_bytes, prompts_rewrite_body, req_resume);
}

const struct filter prompts_filter = {"prompts", .rewrite.run = prompts_rewrite};

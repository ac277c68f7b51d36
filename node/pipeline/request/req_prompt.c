/* Prompts that the cluster keeps, in the ways in which clients ask for them:
 *
 *   Portkey     POST /v1/prompts/NAME[@VERSION]/completions, or /render   {"variables": {..}}
 *   OpenAI      POST /v1/responses        {"prompt": {"id": .., "version": .., "variables": {..}}}
 *   OpenRouter  "model": "@preset/NAME"
 *   LiteLLM     {"prompt_id": .., "prompt_variables": {..}, "prompt_version": ..}
 *
 * What the client says beside it counts, and its messages follow those of the prompt. An id of the
 * Responses API that is not known here is its provider's. */
#include <string.h>

#include "base/check.h"
#include "node/llm/translate/translate.h"
#include "node/pipeline/request/req.h"
#include "node/policy/prompts/template.h"

static const struct slice prompt_door = {"/v1/prompts/", 12}, prompt_preset = {"@preset/", 8};

struct prompt_ask {
    struct slice id, version; /* "" none. */
    struct slice model;       /* Whom the client asks; "": the prompt says it. */
    yyjson_val *variables;
    const char *param; /* Of the request, which names the prompt. */
    bool theirs;       /* When we have none of that name, its provider may. */
};

bool req_prompt_path(struct slice path)
{
    return slice_starts(path, prompt_door) &&
           (slice_ends(path, SLICE("/completions")) || slice_ends(path, SLICE("/render")));
}

/* --- who asks, and for what --- */

static void prompt_cut_version(struct prompt_ask *q)
{
    size_t at = slice_find(q->id, '@');

    if (at < q->id.n) {
        q->version = slice_of(q->id.p + at + 1, q->id.n - at - 1);
        q->id.n = at;
    }
}

static void prompt_of_path(struct req *r, struct prompt_ask *q)
{
    struct slice path = exchange_request(r->exchange)->path;

    q->id = slice_of(path.p + prompt_door.n, path.n - prompt_door.n);
    while (q->id.n > 0 && q->id.p[--q->id.n] != '/') {
    }
    q->id = req_unescape(r->arena, q->id);
    q->param = "prompt_id";
    prompt_cut_version(q);
}

/* "openai/gpt-5@preset/hello" */
static void prompt_of_model(struct slice model, struct prompt_ask *q)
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

static void prompt_find_out(struct req *r, yyjson_val *body, struct prompt_ask *q)
{
    yyjson_val *prompt = yyjson_obj_get(body, "prompt");

    q->model = json_slice(yyjson_obj_get(body, "model"));
    q->variables = yyjson_obj_get(body, "variables");
    if (r->prompts) {
        prompt_of_path(r, q);
    } else if (r->dialect == DIALECT_RESPONSES && yyjson_is_obj(prompt)) {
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
    } else {
        prompt_of_model(q->model, q);
        if (q->id.n == 0 && yyjson_is_str(yyjson_obj_get(body, "preset"))) {
            q->id = json_slice(yyjson_obj_get(body, "preset"));
            q->param = "preset";
        }
    }
}

/* --- what becomes of it --- */

static bool prompt_refuse(struct req *r, const struct prompt_ask *q, int http, const char *what)
{
    (void)req_fail(r, http, "invalid_request", "%s", what);
    r->error.param = q->param;
    return false;
}

/* As its dialect has it. */
static bool prompt_translate(struct req *r, const struct prompt_ask *q, struct buf *base)
{
    const struct translate_to to = {.dialect = DIALECT_RESPONSES, .model = SLICE("-")};
    struct translate_error err = {0};
    struct translate *t;
    struct buf out;

    if (r->dialect != DIALECT_RESPONSES) {
        return true;
    }
    buf_init(&out, base->cap);
    t = translate_request(r->arena, DIALECT_OPENAI, buf_slice(base), &to, &out, &err);
    buf_clear(base);
    buf_add_slice(base, buf_slice(&out));
    buf_deinit(&out);
    if (t == NULL) {
        return prompt_refuse(r, q, 400,
                             arena_printf(r->arena, "The prompt %.*s cannot be asked for here: %s",
                                          SLICE_FMT(q->id), err.text.text));
    }
    translate_free(t);
    return true;
}

static bool prompt_write(struct req *r, struct prompt_ask *q, yyjson_val *body,
                         const struct spec_prompt_text *text, struct buf *out)
{
    const char *list = r->dialect == DIALECT_RESPONSES ? "input" : "messages";
    struct slice model = q->model.n > 0 ? q->model : text->model, name = SLICE("");
    struct buf base;
    bool good;
    int rv;

    buf_init(&base, r->worker->body_bytes_max);
    rv = template_write(text, q->variables, &base, &name);
    if (rv == Q_EINVAL) {
        good = prompt_refuse(r, q, 400,
                             arena_printf(r->arena,
                                          "The prompt %.*s needs the variable %.*s, as a text.",
                                          SLICE_FMT(q->id), SLICE_FMT(name)));
    } else {
        good = rv == 0 && prompt_translate(r, q, &base) &&
               template_join(buf_slice(&base), model, body, list, out) && !out->full;
        if (!good && r->error.http == 0) {
            (void)req_fail(r, 413, "request_too_large", "The request body is over %llu bytes.",
                           (unsigned long long)r->worker->body_bytes_max);
        }
    }
    buf_deinit(&base);
    return good;
}

/* Portkey: the request itself is the answer. */
static enum step_next prompt_show(struct req *r, struct slice request)
{
    struct headers h;
    struct jsonw w;
    struct buf out;

    buf_init(&out, request.n + 64);
    jsonw_init(&w, &out);
    jsonw_obj(&w);
    jsonw_kbool(&w, "success", true);
    jsonw_key(&w, "data");
    jsonw_raw(&w, request);
    jsonw_obj_end(&w);
    headers_init(&h, r->arena);
    return req_answer_json(r, 200, &h, &out);
}

static const struct spec_prompt_text *prompt_find(struct req *r, const struct prompt_ask *q)
{
    const struct view_prompt *p = view_prompt_find(r->view, r->key, q->id);
    const struct spec_prompt_text *text = p != NULL ? prompt_version(&p->spec, q->version) : NULL;

    if (p == NULL) {
        (void)prompt_refuse(r, q, 404,
                            arena_printf(r->arena, "There is no prompt %.*s.", SLICE_FMT(q->id)));
    } else if (text == NULL) {
        (void)prompt_refuse(r, q, 404,
                            arena_printf(r->arena, "The prompt %.*s has no version %.*s.",
                                         SLICE_FMT(q->id), SLICE_FMT(q->version)));
    } else {
        r->prompt_name = arena_slice(r->arena, p->name);
        r->prompt_version = (uint64_t)text->no;
        record_why(r->record, "prompt %.*s, version %lld", SLICE_FMT(p->name), (long long)text->no);
    }
    return text;
}

static enum step_next prompt_ask(struct req *r, struct prompt_ask *q, yyjson_val *body)
{
    const struct spec_prompt_text *text = prompt_find(r, q);
    enum step_next next = STEP_REFUSED;
    struct buf out;

    buf_init(&out, r->worker->body_bytes_max);
    if (text == NULL || !prompt_write(r, q, body, text, &out)) {
        next = STEP_REFUSED;
    } else if (r->prompts && slice_ends(exchange_request(r->exchange)->path, SLICE("/render"))) {
        next = prompt_show(r, buf_slice(&out));
    } else {
        if (r->prompts) {
            exchange_set_path(r->exchange, SLICE("/v1/chat/completions"));
        }
        next = req_body_set(r, buf_slice(&out)) ? STEP_ON : STEP_REFUSED;
    }
    buf_deinit(&out);
    return next;
}

/* Clients of other gateways may say it anywhere; most do not. */
static bool prompt_may_be_in(const struct req *r, struct slice body)
{
    static const char *const words[] = {"@preset/", "\"preset\"", "\"prompt_id\""};
    bool found = r->prompts || r->facts->prompts || r->facts->model[0] == '@';

    for (size_t i = 0; i < ARRAY_LEN(words) && !found; i++) {
        found = slice_search(body, slice_str(words[i])) < body.n;
    }
    return found;
}

enum step_next req_prompt(struct req *r)
{
    size_t n = r->body.n_bytes;
    struct prompt_ask q = {.param = NULL};
    enum step_next next = STEP_ON;
    yyjson_doc *doc = NULL;
    struct slice text;
    char *flat;

    if (r->pass != NULL || (r->dialect != DIALECT_OPENAI && r->dialect != DIALECT_RESPONSES)) {
        return STEP_ON;
    }
    flat = arena_alloc(r->arena, n + 1);
    text = slice_of(flat, chunkq_peek(&r->body, 0, flat, n));
    if (!prompt_may_be_in(r, text)) {
        return STEP_ON;
    }
    if (json_parse_loose_raw(text, &doc) != 0 || !yyjson_is_obj(yyjson_doc_get_root(doc))) {
        yyjson_doc_free(doc);
        return req_fail(r, 400, "invalid_request", "The request body must be a JSON object.");
    }
    prompt_find_out(r, yyjson_doc_get_root(doc), &q);
    if (q.id.n > 0 && (!q.theirs || view_prompt_find(r->view, r->key, q.id) != NULL)) {
        next = prompt_ask(r, &q, yyjson_doc_get_root(doc));
    } else if (r->prompts || r->facts->model[0] == 0) {
        next = req_fail(r, 404, "invalid_request",
                        "There is no prompt %.*s here, and the request names no model.",
                        SLICE_FMT(q.id));
    }
    yyjson_doc_free(doc);
    return next;
}

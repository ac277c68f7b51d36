/* Helicone's manual logger, feedback and prompt manager. The user and the tags come in headers,
 * which the compat filter has read. */
#include "node/telemetry/formats/helicone.h"

#include <stdlib.h>

#include "base/crypto.h"
#include "node/endpoints/observability/prompt.h"
#include "node/endpoints/observability/sdk.h"
#include "node/filters/compat.h"

#define HPROMPT_KIND ":string}}" /* The suffix that Helicone expects on a variable. */

static struct slice hlog_meta(struct sdk_request *t, struct arena *a)
{
    const struct compat_options *h = compat_filter_options(t->req);
    struct slice meta;
    struct jsonw w;
    struct buf b;

    if (h == NULL || h->n_tags == 0) {
        return SLICE("");
    }
    buf_init(&b, ROW_TEXT_BYTES_MAX);
    jsonw_init(&w, &b);
    jsonw_obj(&w);
    for (size_t i = 0; i < h->n_tags; i++) {
        jsonw_key_slice(&w, h->tag_names[i]);
        jsonw_slice(&w, h->tag_values[i]);
    }
    jsonw_obj_end(&w);
    meta = arena_slice(a, buf_slice(&b));
    buf_deinit(&b);
    return meta;
}

static void hlog_read(struct intake *in)
{
    struct spans s;

    intake_spans_begin(in, &s);
    in->http = helicone_read(&s, in->body, &in->err) != 0 ? 400 : 0;
    intake_spans_end(in, &s);
    buf_add_str(&in->ingest->response, "{\"data\":null,\"error\":null}");
}

static enum step_result helicone_log(struct sdk_request *t)
{
    const struct compat_options *h = compat_filter_options(t->req);
    struct intake *in = sdk_intake(t, hlog_read);
    struct arena *a = &in->arena;

    in->like.id = arena_slice(a, h != NULL && h->trace.n > 0 ? h->trace : slice_str(t->req->id));
    in->like.trace = in->like.id;
    in->like.source = SLICE("helicone");
    in->like.user = arena_slice(a, h != NULL ? h->user : SLICE(""));
    in->like.session = arena_slice(a, h != NULL ? h->session : SLICE(""));
    in->like.meta = hlog_meta(t, a);
    return intake_run(in, &t->pending);
}

/* --- {"rating": true}, {"scores": {"name": 1}}; in->arg is the id of the request --- */

static void hscore_add(struct intake *in, struct slice name, yyjson_val *v)
{
    struct row r = in->like;

    r.kind = ROW_SCORE;
    r.at_us = r.seen_us;
    r.trace = r.parent = in->arg;
    r.name = name;
    r.model_asked = yyjson_is_bool(v) ? SLICE("BOOLEAN") : SLICE("NUMERIC");
    r.output =
        yyjson_is_bool(v) ? (yyjson_get_bool(v) ? SLICE("true") : SLICE("false")) : span_number(v);
    in->n_items++;
    if (r.output.n > 0 && !in->ingest->write.rows.full) {
        r.id =
            slice_str(arena_printf(&in->arena, "%.*s:%.*s", SLICE_FMT(in->arg), SLICE_FMT(name)));
        row_add(&in->ingest->write.rows, &r);
    }
}

static void hscore_read(struct intake *in)
{
    yyjson_val *root = intake_json(in), *key, *v;
    size_t i, n;

    if (yyjson_is_bool(yyjson_obj_get(root, "rating"))) {
        hscore_add(in, SLICE("feedback"), yyjson_obj_get(root, "rating"));
    }
    yyjson_obj_foreach(yyjson_obj_get(root, "scores"), i, n, key, v)
    {
        hscore_add(in, json_slice(key), v);
    }
    if (root != NULL && in->ingest->write.rows.n == 0) {
        intake_refuse(in, 400, "The body must contain a rating, or scores with numeric values.");
    }
    buf_add_str(&in->ingest->response, "{\"data\":null,\"error\":null}");
}

static enum step_result helicone_score(struct sdk_request *t)
{
    struct intake *in = sdk_intake(t, hscore_read);

    in->arg = arena_slice(&in->arena, t->params[0]);
    return intake_run(in, &t->pending);
}

/* --- prompts --- */

/* Converts {{name}} to {{hc:name:string}}. */
static void hprompt_text(struct slice text, struct buf *out)
{
    struct prompt_slot slot;
    size_t at = 0;

    while (prompt_slot(text, at, &slot)) {
        buf_add(out, text.p + at, slot.from - at);
        buf_add_str(out, "{{hc:");
        buf_add_slice(out, slot.name);
        buf_add_str(out, HPROMPT_KIND);
        at = slot.to;
    }
    buf_add(out, text.p + at, text.n - at);
}

static void hprompt_body(const struct spec_prompt_text *v, struct buf *out)
{
    struct jsonw w;
    struct buf messages;
    yyjson_doc *doc = NULL;
    yyjson_val *key, *value;
    size_t i, n;

    buf_init(&messages, 4 * SPEC_BYTES_MAX);
    hprompt_text(v->messages.n > 0 ? v->messages : SLICE("[]"), &messages);
    jsonw_init(&w, out);
    jsonw_obj(&w);
    jsonw_kslice(&w, "model", v->model);
    sdk_write_raw(&w, "messages", buf_slice(&messages), "[]");
    buf_deinit(&messages);
    if (v->params.n > 0 && json_parse_raw_numbers(v->params, &doc, NULL) == 0) {
        yyjson_obj_foreach(yyjson_doc_get_root(doc), i, n, key, value)
        {
            size_t len = 0;
            char *json = yyjson_val_write(value, 0, &len);
            jsonw_key_slice(&w, json_slice(key));
            jsonw_raw(&w, json != NULL ? slice_of(json, len) : SLICE("null"));
            free(json);
        }
        yyjson_doc_free(doc);
    }
    jsonw_obj_end(&w);
}

/* The SDK fetches the text from a URL without a key, so the text is given as a data URL. */
static void hprompt_url(struct jsonw *w, const struct spec_prompt_text *v)
{
    struct buf body, url;

    buf_init(&body, 8 * SPEC_BYTES_MAX);
    buf_init(&url, 12 * SPEC_BYTES_MAX);
    hprompt_body(v, &body);
    buf_add_str(&url, "data:application/json;base64,");
    base64_encode(buf_slice(&body), &url);
    jsonw_kslice(w, "s3_url", buf_slice(&url));
    buf_deinit(&body);
    buf_deinit(&url);
}

static enum step_result hprompt_found(struct sdk_request *t)
{
    struct slice *wanted = t->ctx;
    const struct spec_prompt_text *v;
    struct spec_prompt_text resolved;
    struct prompt_found p;
    struct jsonw w;
    struct buf out;

    if (!prompt_found(t, &p)) {
        return STEP_REFUSED;
    }
    v = prompt_version(&p.spec, *wanted);
    if (v == NULL) {
        return req_fail(t->req, 404, "not_found", "Prompt version not found.");
    }
    resolved = *v;
    if (!prompt_resolve_plain(t, p.as, &resolved, false)) {
        return STEP_REFUSED;
    }
    buf_init(&out, SDK_RESPONSE_BYTES_MAX);
    jsonw_init(&w, &out);
    jsonw_obj(&w);
    jsonw_key(&w, "data");
    jsonw_obj(&w);
    jsonw_kstr(&w, "id",
               arena_printf(t->req->arena, "%.*s@%lld", SLICE_FMT(p.name), (long long)v->no));
    jsonw_kslice(&w, "model", v->model);
    jsonw_kslice(&w, "prompt_id", p.as);
    jsonw_ki64(&w, "major_version", v->no);
    jsonw_ki64(&w, "minor_version", 0);
    jsonw_kslice(&w, "commit_message", v->note);
    jsonw_kslice(&w, "environment", wanted->n > 0 ? *wanted : SLICE("production"));
    row_json_time(&w, "created_at", p.changed_us);
    hprompt_url(&w, &resolved);
    jsonw_obj_end(&w);
    jsonw_key(&w, "error");
    jsonw_null(&w);
    jsonw_obj_end(&w);
    return sdk_respond(t, 200, &out);
}

/* A version's id looks like "greet@3", and an environment is a label. */
static enum step_result helicone_prompt(struct sdk_request *t)
{
    struct slice *wanted = arena_zalloc(t->req->arena, sizeof *wanted), id, version;
    yyjson_val *root;
    yyjson_doc *doc;

    if (!sdk_json(t, &doc)) {
        return STEP_REFUSED;
    }
    root = yyjson_doc_get_root(doc);
    id = sdk_text(t, root, "promptId");
    *wanted = sdk_text(t, root, "environment");
    version = sdk_text(t, root, "promptVersionId");
    yyjson_doc_free(doc);
    if (version.n > 0) {
        size_t at = slice_find(version, '@');
        id = slice_of(version.p, at);
        *wanted = at < version.n ? slice_of(version.p + at + 1, version.n - at - 1) : SLICE("");
    }
    t->ctx = wanted;
    return prompt_find(t, id, hprompt_found);
}

SDK_HANDLER(helicone_log, SDK_NEEDS_INTAKE);
SDK_HANDLER(helicone_score, SDK_NEEDS_INTAKE);
SDK_HANDLER(helicone_prompt, SDK_NEEDS_NOTHING);

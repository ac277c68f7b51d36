/* Step admit: the body is read and scanned as it comes; then the model must be one that the key may
 * use. */
#include <string.h>

#include "base/json.h"
#include "node/http/server/inner.h"
#include "node/pipeline/request/req.h"
#include "node/policy/prompts/transform.h"

#define TIMEOUT_MS_MAX   86400000
#define DISK_LOW_RETRY_S 5

static enum step_next req_admit_bad(struct req *r)
{
    enum step_next next;

    if (r->body_too_large) {
        return req_fail(r, 413, "request_too_large", "The request body is over %llu bytes.",
                        (unsigned long long)r->worker->body_bytes_max);
    }
    next = req_fail(r, 400, "invalid_request", "The request body is not valid: %s.",
                    chat_scan_error(r->scan));
    r->error.param = chat_scan_param(r->scan);
    return next;
}

bool req_body_set(struct req *r, struct slice body)
{
    struct slice model = SLICE("");
    bool stream = false; /* By its path. */

    if (r->facts != NULL && r->facts->named) {
        stream = r->dialect == DIALECT_GEMINI && r->facts->stream;
        model = arena_slice(r->arena, slice_str(r->facts->model));
    }
    chunkq_deinit(&r->body);
    chunkq_init(&r->body);
    chunkq_add_copy(&r->body, body.p, body.n);
    if (r->pass != NULL) {
        return req_pass_read(r) == STEP_ON;
    }
    chat_scan_reset(r->scan);
    if (!req_gemini_admit(r) || !req_openai_admit(r)) {
        return false;
    }
    if (model.n > 0) {
        (void)chat_scan_named(r->scan, model);
        (void)chat_scan_path(r->scan, model, stream);
    }
    if (chat_scan_feed(r->scan, body.p, body.n) != 0 || chat_scan_end(r->scan, &r->facts) != 0) {
        (void)req_admit_bad(r);
        return false;
    }
    return true;
}

/* What the route changes in requests. */
static bool req_transform(struct req *r, const struct spec_transform *t)
{
    size_t n = r->body.n_bytes;
    struct buf out;
    char *body;
    bool good;

    if (t == NULL || r->plain != NULL) {
        return true;
    }
    body = arena_alloc(r->arena, n + 1);
    (void)chunkq_peek(&r->body, 0, body, n);
    buf_init(&out, n + SPEC_BYTES_MAX);
    transform_body(t, r->dialect, r->legacy, slice_of(body, n), &out);
    good = req_body_set(r, buf_slice(&out));
    buf_deinit(&out);
    return good;
}

static enum step_next req_admit_facts(struct req *r)
{
    struct slice model = slice_str(r->facts->model);

    (void)slice_copy_str(model, r->record->model_asked, sizeof r->record->model_asked);
    r->record->stream = r->facts->stream;
    r->facts_of.asked = model;
    if (!req_facts(r)) {
        return STEP_REFUSED;
    }
    if (!exchange_is_inner(r->exchange) && !view_key_allows_model(r->key, model) &&
        !req_files_is_result(r)) {
        return req_fail(r, 403, "model_not_allowed", "This key may not use the model %.*s.",
                        SLICE_FMT(model));
    }
    return req_transform(r, view_transform_find(r->view, model)) ? STEP_ON : STEP_REFUSED;
}

/* An object of strings; "" is none. */
static bool req_metadata_ok(struct slice text)
{
    yyjson_val *key, *val;
    bool ok;
    yyjson_doc *doc;
    size_t i, n;

    if (text.n == 0) {
        return true;
    }
    if (json_parse(text, &doc, NULL) != 0) {
        return false;
    }
    ok = yyjson_is_obj(yyjson_doc_get_root(doc));
    yyjson_obj_foreach(yyjson_doc_get_root(doc), i, n, key, val)
    {
        ok = ok && yyjson_is_str(val);
    }
    yyjson_doc_free(doc);
    return ok;
}

/* What is said in headers of ours is taken at its word or refused, not guessed at. */
static bool req_admit_headers(struct req *r)
{
    const struct headers *h = &exchange_request(r->exchange)->headers;
    struct slice coding = headers_get(h, "content-encoding");
    struct slice timeout = req_own_header(r, "x-quorate-timeout-ms");
    struct slice cost = req_own_header(r, "x-quorate-include-cost");
    struct slice cache = req_own_header(r, "x-quorate-cache");

    if (coding.n > 0 && !slice_ieq(coding, SLICE("identity"))) {
        (void)req_fail(r, 415, "invalid_request",
                       "The request body must not be compressed (content-encoding: identity).");
        return false;
    }
    if (!req_metadata_ok(req_own_header(r, "x-quorate-metadata"))) {
        (void)req_fail(r, 400, "invalid_request",
                       "x-quorate-metadata: expected a JSON object of strings.");
        return false;
    }
    if (timeout.p != NULL &&
        (scan_u64(timeout, TIMEOUT_MS_MAX, &r->timeout_ms) != 0 || r->timeout_ms == 0)) {
        (void)req_fail(r, 400, "invalid_request",
                       "x-quorate-timeout-ms: expected a whole number from 1 to %d.",
                       TIMEOUT_MS_MAX);
        return false;
    }
    if (cost.p != NULL && !slice_eq(cost, SLICE("1")) && !slice_eq(cost, SLICE("0"))) {
        (void)req_fail(r, 400, "invalid_request", "x-quorate-include-cost: expected 1 or 0.");
        return false;
    }
    if (cache.p != NULL && !slice_eq(cache, SLICE("refresh")) && !slice_eq(cache, SLICE("off"))) {
        (void)req_fail(r, 400, "invalid_request", "x-quorate-cache: expected refresh or off.");
        return false;
    }
    r->include_cost = slice_eq(cost, SLICE("1"));
    if (r->timeout_ms > 0) {
        timer_start(&r->deadline, r->timeout_ms);
    }
    return true;
}

enum step_next req_admit(struct req *r)
{
    int64_t announced = exchange_request(r->exchange)->content_length;
    enum step_next next;
    int rv;

    if (r->scan == NULL) {
        if (atomic_load(r->worker->disk_low)) {
            (void)req_fail(r, 503, "disk_low",
                           "The disk of this node is nearly full; try another.");
            r->error.retry_after_s = DISK_LOW_RETRY_S;
            return STEP_REFUSED;
        }
        if (!req_admit_headers(r)) {
            return STEP_REFUSED;
        }
        if (announced > 0 && (uint64_t)announced <= r->worker->body_bytes_max &&
            !req_memory_take(r, (uint64_t)announced, &r->error)) {
            r->body_bad = true;
            return STEP_REFUSED;
        }
        r->scan = r->worker->scans[r->dialect];
        r->worker->scans[r->dialect] = NULL;
        if (r->scan == NULL) {
            r->scan = chat_scan_new(r->dialect);
        }
        if (!req_gemini_admit(r) || !req_openai_admit(r)) {
            r->body_bad = true;
            return STEP_REFUSED;
        }
        return req_join_body(r);
    }
    if (r->pass != NULL && !r->body_bad) {
        return req_pass_read(r) == STEP_ON ? req_admit_facts(r) : STEP_REFUSED;
    }
    rv = r->body_bad ? Q_EPROTO : chat_scan_end(r->scan, &r->facts);
    if (rv != 0 && !(r->prompts && rv == Q_EINVAL)) { /* Some of it is in the prompt. */
        r->body_bad = true;
        return req_admit_bad(r);
    }
    if (r->habits == NULL && !r->prompts && r->facts->litellm) {
        req_habit_guess(r);
    }
    if ((r->prompts || r->facts->prompts || strchr(r->facts->model, '@') != NULL ||
         r->habits != NULL) &&
        (next = req_prompt(r)) != STEP_ON) {
        return next;
    }
    if (r->habits != NULL && !req_habit_body(r)) {
        return r->error.http != 0 ? STEP_REFUSED : req_admit_bad(r);
    }
    r->usual = r->usual && !r->facts->files;
    return req_admit_facts(r);
}

#include "node/pipeline/request/endpoint.h"

#include <string.h>

#include "base/check.h"
#include "node/pipeline/request/key_cure.h"
#include "node/pipeline/request/req.h"

/* In the order of the bits of enum endpoint_method. */
static const char *const method_names[] = {"GET",   "HEAD",   "POST",   "PUT",
                                           "PATCH", "DELETE", "OPTIONS"};

enum endpoint_method endpoint_method(struct slice name)
{
    if (slice_eq(name, SLICE("POST"))) { /* Nearly every request has this method. */
        return METHOD_POST;
    }
    for (size_t i = 0; i < ARRAY_LEN(method_names); i++) {
        if (slice_eq(name, slice_str(method_names[i]))) {
            return (enum endpoint_method)(1 << i);
        }
    }
    return METHOD_OTHER;
}

const char *endpoint_method_names(struct arena *a, unsigned methods)
{
    const char *text = "";

    for (size_t i = 0; i < ARRAY_LEN(method_names); i++) {
        if ((methods >> i & 1) != 0) {
            text = arena_printf(a, "%s%s%s", text, text[0] != 0 ? ", " : "", method_names[i]);
        }
    }
    return text;
}

enum dialect endpoint_infer_dialect(const struct exchange_request *q)
{
    if (headers_has(&q->headers, "anthropic-version")) {
        return DIALECT_ANTHROPIC;
    }
    return slice_starts(q->path, SLICE("/v1beta/")) || headers_has(&q->headers, "x-goog-api-key")
               ? DIALECT_GEMINI
               : DIALECT_OPENAI;
}

/* --- matching --- */

/* Matches a wildcard that is followed by the literal @suffix. */
static bool endpoint_match_rest(struct slice rest, const char *suffix, struct slice *ret)
{
    struct slice end = slice_str(suffix);

    if (!slice_ends(rest, end)) {
        return false;
    }
    *ret = slice_of(rest.p, rest.n - end.n);
    return true;
}

/* "{}" ends at a slash, and "{*}" at the literal text before the next capture. */
static struct slice endpoint_capture(const char *pattern, struct slice rest)
{
    return slice_of(rest.p,
                    pattern[1] == '*'
                        ? slice_search(rest, slice_of(pattern + 3, strcspn(pattern + 3, "{")))
                        : slice_find(rest, '/'));
}

static bool endpoint_match_path(const char *pattern, struct slice path, struct endpoint_match *ret)
{
    struct slice skipped;
    size_t at = 0, n = 0;

    for (;; pattern++) {
        if (*pattern == '{') {
            ASSERT(n < ENDPOINT_PARAMS_MAX);
            if (pattern[1] == '*' && strchr(pattern + 3, '{') == NULL) {
                return endpoint_match_rest(slice_of(path.p + at, path.n - at), pattern + 3,
                                           &ret->params[n]) &&
                       ret->params[n].n > 0;
            }
            ret->params[n] = endpoint_capture(pattern, slice_of(path.p + at, path.n - at));
            if (ret->params[n].n == 0) {
                return false;
            }
            at += ret->params[n++].n;
            pattern += pattern[1] == '*' ? 2 : 1;
        } else if (*pattern == '*') {
            return endpoint_match_rest(slice_of(path.p + at, path.n - at), pattern + 1, &skipped);
        } else if (at == path.n || *pattern == 0) {
            return at == path.n && *pattern == 0;
        } else if (path.p[at++] != *pattern) {
            return false;
        }
    }
}

static bool endpoint_matches(const struct endpoint *row, const struct req_worker *w,
                             const struct exchange_request *q, struct endpoint_match *ret)
{
    for (size_t i = 0; i < ENDPOINT_PATHS_MAX && row->paths[i] != NULL; i++) {
        memset(ret->params, 0, sizeof ret->params);
        if (endpoint_match_path(row->paths[i], q->path, ret)) {
            return row->handler->accepts == NULL || row->handler->accepts(w, q);
        }
    }
    return false;
}

void endpoint_find(const struct req_worker *w, const struct exchange_request *q,
                   enum endpoint_method method, struct endpoint_match *ret)
{
    ret->endpoint = NULL;
    ret->allowed = 0;
    for (const struct endpoint *row = w->pipeline->endpoints; row->handler != NULL; row++) {
        bool has_method = (row->methods & method) != 0;
        if ((row->handler->shares_path && (!has_method || ret->allowed != 0)) ||
            !endpoint_matches(row, w, q, ret)) {
            continue;
        }
        if (has_method) {
            ret->endpoint = row;
            ret->allowed = 0;
            return;
        }
        ret->endpoint = ret->endpoint != NULL ? ret->endpoint : row;
        ret->allowed |= row->methods;
    }
}

/* --- steps --- */

static enum step_result endpoint_check(struct req *r)
{
    const struct endpoint *e = r->endpoint;

    if (e->permission == PERMISSION_WRITE && !r->caller.key->spec.can_prompts) {
        (void)req_fail(r, 403, "not_allowed",
                       "This key may not change its team's prompts or datasets. That "
                       "requires `can: [prompts]` on the key.");
        r->error.cure = key_cure_add(r, "can", "prompts");
        return STEP_REFUSED;
    }
    if (e->permission == PERMISSION_READ && !r->caller.key->spec.can_read) {
        (void)req_fail(r, 403, "not_allowed",
                       "This key may not read its team's traces, prompts or datasets. That "
                       "requires `can: [read]` on the key.");
        r->error.cure = key_cure_add(r, "can", "read");
        return STEP_REFUSED;
    }
    return e->handler->check != NULL ? e->handler->check(r) : STEP_NEXT;
}

const struct req_step endpoint_permission_step = {"permission", .run = endpoint_check};

static enum step_result endpoint_run(struct req *r)
{
    return r->endpoint->handler->run(r);
}

static void endpoint_cancel(struct req *r)
{
    if (r->ctx != NULL && r->endpoint->handler->cancel != NULL) {
        r->endpoint->handler->cancel(r);
    }
}

const struct req_step endpoint_handler_step = {"handler", .run = endpoint_run,
                                               .cancel = endpoint_cancel};

/* Step refers: a request may name files that lie with a provider, in an account that all teams
 * share. Those of another team are as good as not there; those of its own say which provider is
 * asked. What was put there past this gateway is nobody's, and passes. */
#include <string.h>

#include "base/http/form.h"
#include "base/json.h"
#include "node/pipeline/request/attempt.h"

#define REFERS_MAX       100
#define REFERS_BATCH_MAX 100000
#define REFERS_DEPTH_MAX 64 /* The parser has refused what is deeper. */

struct req_refers {
    struct gov_kept *asked;
    struct slice *ids;
    size_t n, at, most;
    struct slice provider; /* Who keeps them; "" nobody knows. */
};

static bool refers_add(struct req *r, struct slice name)
{
    struct req_refers *f = r->refers;

    if (name.n == 0 || name.n > NAME_BYTES_MAX) {
        return true; /* The provider says what is wrong with it. */
    }
    for (size_t i = f->n > REFERS_MAX ? f->n - REFERS_MAX : 0; i < f->n; i++) {
        if (slice_eq(f->ids[i], name)) {
            return true;
        }
    }
    if (f->n == f->most) {
        return false;
    }
    if (f->ids == NULL) {
        f->ids = arena_alloc(r->arena, f->most * sizeof *f->ids);
    }
    f->ids[f->n++] = arena_slice(r->arena, name);
    return true;
}

/* False: there are too many. */
static bool refers_find(struct req *r, yyjson_val *v, unsigned depth)
{
    yyjson_val *key, *item;
    size_t i, n;
    bool good = depth < REFERS_DEPTH_MAX;

    if (yyjson_is_arr(v)) {
        yyjson_arr_foreach(v, i, n, item)
        {
            good = good && refers_find(r, item, depth + 1);
        }
        return good;
    }
    yyjson_obj_foreach(v, i, n, key, item)
    {
        if (yyjson_equals_str(key, "file_id") ||
            (depth == 0 && yyjson_equals_str(key, "previous_response_id"))) {
            good = good && refers_add(r, json_slice(item));
        } else if (yyjson_equals_str(key, "file_ids")) {
            yyjson_val *id;
            size_t j, m;
            yyjson_arr_foreach(item, j, m, id)
            {
                good = good && refers_add(r, json_slice(id));
            }
        } else if (yyjson_is_ctn(item)) {
            good = good && refers_find(r, item, depth + 1);
        }
    }
    return good;
}

/* Each line of a batch is a request. */
static bool refers_find_in_batch(struct req *r, struct slice file)
{
    bool good = true;

    while (good && file.n > 0) {
        size_t end = slice_find(file, '\n'), from = slice_find(slice_of(file.p, end), '{');
        yyjson_doc *doc = NULL;
        if (from < end && json_parse_loose(slice_of(file.p + from, end - from), &doc) == 0) {
            yyjson_val *key, *member;
            size_t i, n;
            yyjson_obj_foreach(yyjson_doc_get_root(doc), i, n, key, member)
            {
                good = good && refers_find(r, member, 0);
            }
        }
        yyjson_doc_free(doc);
        end += end < file.n;
        file = slice_of(file.p + end, file.n - end);
    }
    return good;
}

/* "input_reference[file_id]", or a batch's file. */
static bool refers_find_in_form(struct req *r, struct slice form)
{
    struct slice boundary =
        form_boundary(headers_get(&exchange_request(r->exchange)->headers, "content-type"));
    struct form_part part;
    bool good = true;

    while (good && boundary.n > 0 && form_parse(&form, boundary, &part) == 0) {
        good = r->files != NULL
                   ? refers_find_in_batch(r, part.value)
                   : !slice_ends(part.name, SLICE("[file_id]")) || refers_add(r, part.value);
    }
    return good;
}

static enum step_next refers_next(struct req *r);

static void refers_answered(void *owner, int status, struct slice text)
{
    struct req *r = owner;
    struct req_refers *f = r->refers;

    f->asked = NULL;
    if (status == Q_EPERM) {
        (void)req_fail(r, 404, "not_found", "There is no %s %.*s.",
                       slice_starts(f->ids[f->at], SLICE("resp")) ? "response" : "file",
                       SLICE_FMT(f->ids[f->at]));
        req_resume(r, STEP_REFUSED);
        return;
    }
    if (status == 0) {
        r->kept = req_kept(r, f->ids[f->at], text);
        text = r->kept->provider;
    }
    if (status == 0 && f->provider.n > 0 && !slice_eq(f->provider, text)) {
        (void)req_fail(r, 400, "invalid_request",
                       "The files of a request must lie with one provider; %.*s has some, %.*s "
                       "others.",
                       SLICE_FMT(f->provider), SLICE_FMT(text));
        req_resume(r, STEP_REFUSED);
        return;
    }
    if (status == 0) {
        f->provider = text;
    }
    f->at++;
    req_resume(r, refers_next(r));
}

static enum step_next refers_next(struct req *r)
{
    struct req_refers *f = r->refers;

    if (f->at == f->n) {
        return STEP_ON;
    }
    f->asked = gov_kept(
        r->worker->gov,
        &(struct gov_kept_ask){.what = GOV_KEPT_WHOSE, .id = f->ids[f->at], .team = req_owner(r)},
        refers_answered, r);
    return STEP_WAIT;
}

enum step_next req_refers(struct req *r)
{
    const struct spec_object *upload = req_files_upload(r);
    size_t n = r->body.n_bytes;
    yyjson_doc *doc = NULL;
    bool few;
    char *body;

    if (r->files != NULL ? upload == NULL || upload->work.requests == 0
                         : !(r->facts->files || r->facts->state)) {
        return STEP_ON;
    }
    r->refers = arena_zalloc(r->arena, sizeof *r->refers);
    r->refers->most = upload != NULL ? REFERS_BATCH_MAX : REFERS_MAX;
    body = arena_alloc(r->arena, n + 1);
    n = chunkq_peek(&r->body, 0, body, n);
    few = json_parse_loose(slice_of(body, n), &doc) != 0
              ? refers_find_in_form(r, slice_of(body, n))
              : refers_find(r, yyjson_doc_get_root(doc), 0);
    yyjson_doc_free(doc);
    return few ? refers_next(r)
               : req_fail(r, 400, "invalid_request", "A request may name at most %zu files.",
                          r->refers->most);
}

void req_refers_leave(struct req *r)
{
    if (r->refers != NULL && r->refers->asked != NULL) {
        gov_kept_cancel(r->refers->asked);
        r->refers->asked = NULL;
    }
}

enum step_next req_refers_plan(struct req *r)
{
    struct slice keeper = r->refers != NULL ? r->refers->provider : SLICE("");
    size_t n = 0;

    if (keeper.n == 0) {
        return STEP_ON;
    }
    for (size_t i = 0; i < r->plan.n; i++) {
        if (slice_eq(r->plan.candidates[i].provider->name, keeper)) {
            struct candidate *c = r->plan.candidates, first = c[i];
            memmove(c + n + 1, c + n, (i - n) * sizeof *c);
            c[n++] = first;
        }
    }
    if (r->files == NULL && !r->facts->files) { /* Others may share the account of a response. */
        return STEP_ON;
    }
    if (n == 0 && r->plan.n > 0) {
        return req_fail(r, 400, "invalid_request",
                        "The files of this request lie with %.*s, which does not answer as %s.",
                        SLICE_FMT(keeper), r->facts->model);
    }
    r->plan.n = r->plan.n_all = n;
    return STEP_ON;
}

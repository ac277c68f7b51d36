/* What a provider has beside all that we know, as it is: /NAME/... goes to the provider of that
 * name, if its `paths` say so. Who asks is known and limited; what is asked is not looked at. So it
 * does not pass where that is needed: a key with a list of models, a guardrail, a hard budget. */
#include "base/http/headers.h"
#include "node/pipeline/request/attempt.h"

/* "..", also as "%2e%2E", and whatever else could leave the paths that are listed. */
static bool native_is_plain(struct slice path)
{
    for (size_t i = 0; i + 1 < path.n; i++) {
        struct slice rest = slice_of(path.p + i, path.n - i);
        if (slice_starts(rest, SLICE("..")) || slice_starts(rest, SLICE("//")) ||
            slice_starts(rest, SLICE("/./")) || path.p[i] == '\\' ||
            (rest.n > 2 && rest.p[0] == '%' &&
             (slice_ieq(slice_of(rest.p, 3), SLICE("%2e")) ||
              slice_ieq(slice_of(rest.p, 3), SLICE("%2f")) ||
              slice_ieq(slice_of(rest.p, 3), SLICE("%5c"))))) {
            return false;
        }
    }
    return true;
}

static bool native_method(struct slice method)
{
    return slice_eq(method, SLICE("GET")) || slice_eq(method, SLICE("POST")) ||
           slice_eq(method, SLICE("PUT")) || slice_eq(method, SLICE("PATCH")) ||
           slice_eq(method, SLICE("DELETE"));
}

bool req_native(struct req *r, struct slice method, struct slice path)
{
    struct view *view = gov_view(r->worker->gov);
    struct slice name = slice_of(path.p + 1, path.n > 0 ? path.n - 1 : 0), rest;
    const struct view_provider *p;

    name.n = slice_find(name, '/');
    rest = slice_of(name.p + name.n, path.n - 1 - name.n);
    p = view != NULL && name.n > 0 && rest.n > 1 ? view_provider_find(view, name) : NULL;
    for (size_t i = 0; p != NULL && i < p->spec.n_paths; i++) {
        if (slice_glob(p->spec.paths[i], rest) && native_method(method) && native_is_plain(rest)) {
            r->native = arena_slice(r->arena, name);
            return true;
        }
    }
    return false;
}

/* All of the query but a key of ours. */
static void native_add_query(struct slice query, struct buf *out)
{
    char before = '?';

    while (query.n > 0) {
        size_t end = slice_find(query, '&');
        if (!slice_starts(query, SLICE("key="))) {
            buf_printf(out, "%c%.*s", before, (int)end, query.p);
            before = '&';
        }
        end += end < query.n;
        query = slice_of(query.p + end, query.n - end);
    }
}

void req_native_admit(struct req *r)
{
    const struct exchange_request *q = exchange_request(r->exchange);
    struct buf target;

    buf_init(&target, HTTP_URL_BYTES_MAX);
    buf_add(&target, q->path.p + 1 + r->native.n, q->path.n - 1 - r->native.n);
    native_add_query(q->query, &target);
    r->plain = arena_strdup(r->arena, buf_slice(&target));
    buf_deinit(&target);
    req_files_native(r);
}

/* A base URL of ".../v1" does not say its path twice. */
struct slice attempt_native_target(struct attempt *a)
{
    struct slice base = slice_str(a->candidate.provider->url.path);
    struct slice path = slice_str(a->req->plain);

    return slice_starts(path, base) && path.n > base.n && path.p[base.n] == '/'
               ? path
               : slice_str(arena_join(&a->arena, base, path));
}

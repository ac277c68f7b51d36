#include "node/endpoints/observability/told.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/mem.h"
#include "node/endpoints/observability/calls.h"
#include "node/telemetry/merge/fold.h"

#define TOLD_BODY_MAX (8u << 20)

enum { TOLD_BODY = 1, TOLD_READ = 2, TOLD_WRITE = 4, TOLD_ROWS = 8 };
static const struct told_call {
    const char *method, *path; /* {}: one part, whatever it is. */
    told_fn run;
    unsigned needs;
} told_calls[] = {
#define X(method, path, run, needs) {#method, path, run, needs},
#include "node/endpoints/observability/calls.def"
#undef X
};

/* --- which call it is: paths are matched before they are decoded --- */

static bool told_match(const char *pattern, struct slice path, struct slice *ret_parts)
{
    size_t at = 0, n = 0;

    for (; *pattern != 0; pattern++) {
        size_t begin = at;
        if (*pattern != '{') {
            if (at >= path.n || path.p[at] != *pattern) {
                return false;
            }
            at++;
            continue;
        }
        while (at < path.n && path.p[at] != '/') {
            at++;
        }
        if (at == begin) {
            return false;
        }
        ret_parts[n++] = slice_of(path.p + begin, at - begin);
        pattern++;
    }
    return at == path.n;
}

/* Where batches end up when an SDK's URL has a part too many or too few. Other beginnings may be
 * names of providers. */
static bool told_is_astray(struct slice path)
{
    static const char *const bare[] = {"/", "/v1", "/traces", "/api/public/otel"};
    static const char *const ends[] = {"/traces",           "/v1/logs",       "/v1/metrics",
                                       "/public/ingestion", "/public/scores", "/v1/log"};
    bool ours = slice_starts(path, SLICE("/v1/")) || slice_starts(path, SLICE("/api/public/"));
    bool is = false;

    for (size_t i = 0; i < ARRAY_LEN(bare); i++) {
        is = is || slice_eq(path, slice_str(bare[i]));
    }
    for (size_t i = 0; i < ARRAY_LEN(ends); i++) {
        is = is || (ours && slice_ends(path, slice_str(ends[i])));
    }
    return is && !req_is_spans(path);
}

/* It is a call so that its key is known, whose status then names the path. */
static enum step_next told_astray(struct told *t)
{
    struct slice path = exchange_request(t->req->exchange)->path;

    return req_keep_refuse(
        t->req, 404,
        arena_printf(
            t->req->arena,
            "There is nothing at %.*s. OTLP goes to /v1/traces; Langfuse's URL has no path.",
            SLICE_FMT(path)));
}

static const struct told_call *told_find(struct slice method, struct slice path,
                                         struct slice *ret_parts)
{
    static const struct told_call astray = {"POST", "", told_astray, TOLD_ROWS};

    for (size_t i = 0; i < ARRAY_LEN(told_calls); i++) {
        if (told_match(told_calls[i].path, path, ret_parts) &&
            slice_eq(method, slice_str(told_calls[i].method))) {
            return &told_calls[i];
        }
    }
    return slice_eq(method, SLICE("POST")) && told_is_astray(path) ? &astray : NULL;
}

bool req_is_told(struct slice method, struct slice path)
{
    struct slice parts[TOLD_PARTS_MAX];

    return told_find(method, path, parts) != NULL;
}

static enum step_next told_may(struct req *r, const struct told_call *c)
{
    if ((c->needs & TOLD_WRITE) != 0 && !r->key->spec.can_prompts) {
        return req_fail(r, 403, "not_allowed",
                        "This key may not change what its team has: `can: [prompts]` lets it.");
    }
    if ((c->needs & TOLD_READ) != 0 && !r->key->spec.can_read) {
        return req_fail(r, 403, "not_allowed",
                        "This key may not read what its team has: `can: [read]` lets it.");
    }
    if ((c->needs & TOLD_ROWS) != 0 && r->worker->rows.to == NULL) {
        return req_fail(r, 404, "invalid_request", "This node keeps no records.");
    }
    return STEP_ON;
}

enum step_next req_told(struct req *r)
{
    const struct exchange_request *q = exchange_request(r->exchange);
    struct slice parts[TOLD_PARTS_MAX] = {{"", 0}};
    const struct told_call *c = r->tells ? told_find(q->method, q->path, parts) : NULL;
    enum step_next next;
    struct told *t;
    struct buf body;

    if (c == NULL) {
        return STEP_ON;
    }
    next = told_may(r, c);
    if (next == STEP_ON && (c->needs & TOLD_BODY) != 0) {
        next = req_keep_body(r, TOLD_BODY_MAX);
    }
    if (next != STEP_ON) {
        return next;
    }
    t = arena_zalloc(r->arena, sizeof *t);
    t->req = r;
    for (size_t i = 0; i < TOLD_PARTS_MAX; i++) {
        t->part[i] = parts[i].n > 0 ? req_unescape(r->arena, parts[i]) : SLICE("");
    }
    if ((c->needs & TOLD_BODY) != 0) {
        req_body_flat(r, &body);
        if (body.n > 0 && (body.p[0] == '{' || body.p[0] == '[')) {
            json_mend_surrogates(body.p, body.n);
        }
        t->body = arena_slice(r->arena, buf_slice(&body));
        buf_deinit(&body);
    }
    return c->run(t);
}

/* --- the request --- */

struct slice told_param(const struct told *t, const char *name)
{
    struct slice query = exchange_request(t->req->exchange)->query;

    while (query.n > 0) {
        size_t end = slice_find(query, '&'), eq = slice_find(slice_of(query.p, end), '=');
        if (slice_eq(slice_of(query.p, eq), slice_str(name)) && eq < end) {
            return req_unescape(t->req->arena, slice_of(query.p + eq + 1, end - eq - 1));
        }
        query = end < query.n ? slice_of(query.p + end + 1, query.n - end - 1) : SLICE("");
    }
    return SLICE("");
}

uint64_t told_param_u64(const struct told *t, const char *name, uint64_t otherwise, uint64_t max)
{
    struct slice text = told_param(t, name);
    uint64_t v;

    return text.n > 0 && scan_u64(text, UINT32_MAX, &v) == 0 && v > 0 ? (v < max ? v : max)
                                                                      : otherwise;
}

struct told_filter told_filter(const struct told *t, const char *name)
{
    struct slice query = exchange_request(t->req->exchange)->query;
    struct told_filter f = {
        arena_alloc(t->req->arena, (query.n / (strlen(name) + 2) + 1) * sizeof *f.v), 0};

    while (query.n > 0) {
        size_t end = slice_find(query, '&'), eq = slice_find(slice_of(query.p, end), '=');
        if (slice_eq(slice_of(query.p, eq), slice_str(name)) && eq + 1 < end) {
            char *text = arena_dup(t->req->arena, query.p + eq + 1, end - eq - 1);
            for (size_t i = 0; i < end - eq - 1; i++) {
                text[i] = text[i] == '+' ? ' ' : text[i]; /* As forms write a space. */
            }
            f.v[f.n++] = req_unescape(t->req->arena, slice_of(text, end - eq - 1));
        }
        query = end < query.n ? slice_of(query.p + end + 1, query.n - end - 1) : SLICE("");
    }
    return f;
}

bool told_passes(struct told_filter f, struct slice value)
{
    for (size_t i = 0; i < f.n; i++) {
        if (slice_eq(f.v[i], value)) {
            return true;
        }
    }
    return f.n == 0;
}

bool told_json(struct told *t, yyjson_doc **ret)
{
    struct errmsg err = {{0}};

    if (json_parse_raw_numbers(t->body, ret, &err) != 0) {
        (void)req_fail(t->req, 400, "invalid_request", "%s", err.text);
        return false;
    }
    return true;
}

struct slice told_value(const struct told *t, yyjson_val *obj, const char *key)
{
    yyjson_val *v = yyjson_obj_get(obj, key);
    struct slice json = SLICE("");
    char *text;
    size_t n = 0;

    if (v != NULL && !yyjson_is_null(v)) {
        text = yyjson_val_write(v, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &n);
        json = text != NULL ? arena_slice(t->req->arena, slice_of(text, n)) : json;
        free(text);
    }
    return json;
}

struct slice told_text(const struct told *t, yyjson_val *obj, const char *key)
{
    return arena_slice(t->req->arena, json_slice(yyjson_obj_get(obj, key)));
}

/* --- what it waits for: who waits may leave before --- */

struct told_wait {
    struct req *req; /* NULL: it has left. */
    struct req_worker *worker;
    struct told *told;
    told_fn then;
    struct look look;
    struct fold fold;
    struct change change;
};

static struct told_wait *told_wait_new(struct told *t)
{
    struct told_wait *w = mem_zalloc(sizeof *w);

    w->req = t->req;
    w->worker = t->req->worker;
    w->told = t;
    return w;
}

static enum step_next told_wait_begin(struct told_wait *w, told_fn then)
{
    w->then = then;
    w->worker->n_away++;
    w->req->waits = w;
    return STEP_WAIT;
}

void req_told_leave(struct req *r)
{
    req_keep_leave(r);
    if (r->waits != NULL) {
        r->waits->req = NULL;
        r->waits = NULL;
    }
}

static enum step_next told_wait_then(struct told_wait *w)
{
    if (w->req == NULL) {
        return STEP_REFUSED;
    }
    w->req->waits = NULL;
    return w->then(w->told);
}

static void told_wait_over(struct req_worker *worker, struct req *r, enum step_next next)
{
    worker->n_away--;
    if (r != NULL) {
        req_resume(r, next);
    }
    req_maybe_idle(worker);
}

static void told_joined(struct fold *j)
{
    struct told_wait *w = CONTAINER_OF(j, struct told_wait, fold);
    struct look *l = &w->look;
    struct req_worker *worker = w->worker;
    struct req *r = w->req;
    enum step_next next;

    if (r != NULL) { /* Else the call has gone with its arena. */
        l->rows = j->rows;
        l->n = j->n;
        w->told->look = l;
    }
    next = told_wait_then(w);
    fold_end(j);
    look_end(l);
    mem_free(w);
    told_wait_over(worker, r, next);
}

static void told_looked(struct look *l)
{
    struct told_wait *w = CONTAINER_OF(l, struct told_wait, look);

    w->fold = (struct fold){.by = w->worker->finder,
                            .reply = w->worker->mailbox,
                            .done = told_joined,
                            .as_span = true,
                            .rows = l->rows,
                            .n = l->n};
    fold_begin(&w->fold, l->query);
}

void told_escape(struct buf *out, const char *name, struct slice value)
{
    buf_printf(out, "&%s=", name);
    for (size_t i = 0; i < value.n; i++) {
        buf_printf(out, "%%%02x", (unsigned)(uint8_t)value.p[i]);
    }
}

enum step_next told_look(struct told *t, const struct buf *query, size_t limit, told_fn then)
{
    struct told_wait *w;
    struct errmsg err = {{0}};
    struct query parsed;
    struct buf text;

    buf_init(&text, QUERY_BYTES_MAX - 256);
    buf_printf(&text, "content=1&team=%s", t->req->record->team);
    buf_add_slice(&text, buf_slice(query));
    if (text.full || query->full ||
        query_read(buf_slice(&text), t->req->arena, &parsed, &err) != 0) {
        buf_deinit(&text);
        return req_fail(t->req, 400, "invalid_request", "%s",
                        err.text[0] ? err.text : "The query is too long.");
    }
    w = told_wait_new(t);
    look_begin(&w->look, t->req->worker->finder, buf_slice(&text), limit, t->req->worker->mailbox,
               told_looked);
    buf_deinit(&text);
    return told_wait_begin(w, then);
}

struct change *told_change_new(struct told *t)
{
    struct told_wait *w = told_wait_new(t);

    change_init(&w->change);
    w->change.who = slice_str(arena_printf(&w->change.arena, "key %s", t->req->record->key));
    return &w->change;
}

static void told_change_done(struct change *c)
{
    struct told_wait *w = CONTAINER_OF(c, struct told_wait, change);
    struct req_worker *worker = w->worker;
    struct req *r = w->req;
    enum step_next next;

    if (r != NULL) {
        w->told->change = c;
        if (c->unconfirmed.n > 0) {
            w->told->unconfirmed = arena_slice(r->arena, c->unconfirmed);
        }
    }
    next = told_wait_then(w);
    change_end(c);
    mem_free(w);
    told_wait_over(worker, r, next);
}

enum step_next told_change(struct told *t, struct change *c, told_fn then)
{
    struct told_wait *w = CONTAINER_OF(c, struct told_wait, change);

    c->done = told_change_done;
    change_begin(c, t->req->worker->finder, t->req->worker->mailbox);
    return told_wait_begin(w, then);
}

bool told_changed(struct told *t)
{
    const struct change *c = t->change;

    if (c->status == Q_ENOTFOUND) {
        (void)req_fail(t->req, 404, "not_found", "%s", c->err.text);
    } else if (c->status == Q_EINVAL || c->status == Q_EPROTO || c->status == Q_ETOOBIG) {
        (void)req_fail(t->req, 400, "invalid_request", "%s", c->err.text);
    } else if (c->status != 0) {
        (void)req_fail(t->req, 503, "no_quorum", "The cluster cannot change anything just now: %s.",
                       err_str(c->status));
    }
    return c->status == 0;
}

/* --- the answer --- */

static void told_headers(const struct told *t, struct headers *h)
{
    headers_init(h, t->req->arena);
    if (t->unconfirmed.n > 0) {
        headers_add_static(h, SLICE("x-quorate-unconfirmed"), t->unconfirmed);
    }
}

enum step_next told_answer(struct told *t, int status, struct buf *json)
{
    struct headers h;

    told_headers(t, &h);
    return req_answer_json(t->req, status, &h, json);
}

enum step_next told_say(struct told *t, int status, const char *type, struct slice body)
{
    struct headers h;
    struct chunkq q;

    told_headers(t, &h);
    headers_add_str(&h, "content-type", type);
    chunkq_init(&q);
    chunkq_add_copy(&q, body.p, body.n);
    (void)req_answer(t->req, status, &h, &q);
    chunkq_deinit(&q);
    return STEP_ANSWERED;
}

static enum step_next told_kept(struct req *r, struct req_keep *k)
{
    struct headers h;

    headers_init(&h, r->arena);
    return req_answer_json(r, k->http, &h, &k->answer);
}

struct req_keep *told_keep_new(struct told *t)
{
    return req_keep_new(t->req, told_kept);
}

enum step_next told_keep(struct told *t, struct req_keep *k)
{
    return req_keep_wait(t->req, k);
}

void told_raw(struct jsonw *w, const char *key, struct slice json, const char *otherwise)
{
    jsonw_key(w, key);
    jsonw_raw(w, json.n > 0 ? json : slice_str(otherwise));
}

void told_opt(struct jsonw *w, const char *key, struct slice text)
{
    jsonw_key(w, key);
    if (text.n > 0) {
        jsonw_slice(w, text);
    } else {
        jsonw_null(w);
    }
}

void told_list(struct jsonw *w, struct buf *out, const char *key)
{
    buf_init(out, TOLD_ANSWER_MAX);
    jsonw_init(w, out);
    jsonw_obj(w);
    jsonw_key(w, key);
    jsonw_arr(w);
}

enum step_next told_list_end(struct told *t, struct jsonw *w, struct buf *out, uint64_t page,
                             uint64_t limit, uint64_t n)
{
    jsonw_arr_end(w);
    jsonw_key(w, "meta");
    jsonw_obj(w);
    jsonw_ku64(w, "page", page);
    jsonw_ku64(w, "limit", limit);
    jsonw_ku64(w, "totalItems", n);
    jsonw_ku64(w, "totalPages", (n + limit - 1) / limit);
    jsonw_obj_end(w);
    jsonw_obj_end(w);
    return told_answer(t, 200, out);
}

/* The requests, responses and queries of Phoenix's API. */
#include "node/endpoints/observability/phoenix/phoenix.h"

#include "base/jsonw.h"

/* The client uses fewer endpoints if the server reports an older version. */
#define PHOENIX_VERSION         "20.24.0"
#define PHOENIX_QUERY_BYTES_MAX (16u << 20)
#define PHOENIX_GROUPS_MAX      100000

/* --- the request --- */

struct slice phoenix_id_of(struct sdk_request *t, struct slice id, const char *of)
{
    return phoenix_read_id(id, of, t->req->arena);
}

enum step_result phoenix_invalid(struct sdk_request *t, const char *why)
{
    return req_fail(t->req, 422, "invalid_request", "%s", why);
}

enum step_result phoenix_missing(struct sdk_request *t, const char *what, struct slice id)
{
    return req_fail(t->req, 404, "not_found", "%s %.*s not found.", what, SLICE_FMT(id));
}

bool phoenix_ids(struct sdk_request *t, const char *key, const char *of, struct sdk_filter *ret)
{
    yyjson_val *body = sdk_body(t), *list = yyjson_obj_get(body, key), *one;
    bool good = list == NULL || yyjson_is_null(list) || yyjson_is_arr(list);
    size_t i, n;

    *ret = (struct sdk_filter){
        arena_alloc(t->req->arena, (yyjson_arr_size(list) + 1) * sizeof *ret->v), 0};
    yyjson_arr_foreach(list, i, n, one)
    {
        good = good && json_slice(one).n > 0;
        ret->v[ret->n++] = phoenix_id_of(t, json_slice(one), of);
    }
    if (!good) {
        (void)phoenix_invalid(t, arena_printf(t->req->arena, "%s: expected a list of ids.", key));
    }
    return body != NULL && good;
}

bool phoenix_limit(struct sdk_request *t, size_t otherwise, size_t max, size_t *ret)
{
    const struct slice text = sdk_param(t, "limit");
    uint64_t limit = otherwise;

    if (text.n > 0 && (scan_u64(text, INT64_MAX, &limit) != 0 || limit == 0)) {
        (void)req_fail(t->req, 400, "invalid_request", "limit: expected a positive whole number.");
        return false;
    }
    *ret = limit < max ? limit : max;
    return true;
}

bool phoenix_choice(struct sdk_request *t, const char *name, const char *words, size_t *ret)
{
    const struct slice given = sdk_param(t, name);
    struct slice rest = slice_str(words);

    for (size_t i = 0; rest.n > 0; i++) {
        if (slice_ieq(scan_word(&rest), given) || given.n == 0) {
            *ret = i;
            return true;
        }
    }
    (void)req_fail(t->req, 400, "invalid_request", "%s: expected one of: %s.", name, words);
    return false;
}

bool phoenix_name_of(struct sdk_request *t, yyjson_val *body, struct slice *name)
{
    yyjson_val *given = yyjson_obj_get(body, "name");

    if (body == NULL) {
        return false;
    }
    if (given != NULL && !yyjson_is_null(given)) {
        *name = json_slice(given);
    }
    if (slice_trim(*name).n == 0 || name->n > PHOENIX_NAME_MAX) {
        (void)phoenix_invalid(t, "name: expected a string of 1 to 256 bytes.");
        return false;
    }
    return true;
}

/* --- the response --- */

void phoenix_open_data(struct jsonw *w, struct buf *out)
{
    buf_init(out, SDK_RESPONSE_BYTES_MAX);
    jsonw_init(w, out);
    jsonw_obj(w);
    jsonw_key(w, "data");
}

static enum step_result phoenix_too_large(struct sdk_request *t, struct buf *out)
{
    buf_deinit(out);
    return req_fail(t->req, 400, "invalid_request",
                    "The response would exceed 64 MiB. Lower the limit, or ask for less.");
}

enum step_result phoenix_close_data(struct sdk_request *t, struct jsonw *w, int status)
{
    jsonw_obj_end(w);
    return w->out->full ? phoenix_too_large(t, w->out) : sdk_respond(t, status, w->out);
}

enum step_result phoenix_close_list(struct sdk_request *t, struct jsonw *w, struct slice next)
{
    jsonw_arr_end(w);
    sdk_write_optional(w, "next_cursor", next);
    return phoenix_close_data(t, w, 200);
}

enum step_result phoenix_send(struct sdk_request *t, const char *type, struct buf *out)
{
    enum step_result next;

    if (out->full) {
        return phoenix_too_large(t, out);
    }
    next = sdk_respond_as(t, 200, type, buf_slice(out));
    buf_deinit(out);
    return next;
}

enum step_result phoenix_respond(struct sdk_request *t, const struct row *r, phoenix_writer write)
{
    struct jsonw w;
    struct buf out;

    phoenix_open_data(&w, &out);
    write(t, &w, r);
    return phoenix_close_data(t, &w, 200);
}

/* The cursor is the id of the page's first row, so rows that are added do not shift the pages. */
bool phoenix_cursor(struct sdk_request *t, const struct row *rows, size_t n, size_t *ret)
{
    const struct slice cursor = phoenix_id_of(t, sdk_param(t, "cursor"), "Cursor");

    for (*ret = 0; cursor.n > 0 && *ret < n && !slice_eq(rows[*ret].id, cursor);) {
        ++*ret;
    }
    if (cursor.n > 0 && *ret == n) {
        (void)phoenix_invalid(t, "cursor: the page no longer exists. Start again without it.");
        return false;
    }
    return true;
}

enum step_result phoenix_respond_page(struct sdk_request *t, const struct row *rows, size_t n,
                                      phoenix_writer write)
{
    size_t from;

    return phoenix_cursor(t, rows, n, &from)
               ? phoenix_respond_rows(t, n > 0 ? rows + from : rows, n - from, write)
               : STEP_REFUSED;
}

enum step_result phoenix_respond_rows(struct sdk_request *t, const struct row *rows, size_t n,
                                      phoenix_writer write)
{
    size_t at = 0, limit;
    struct jsonw w;
    struct buf out;

    if (!phoenix_limit(t, SIZE_MAX, SIZE_MAX, &limit)) {
        return STEP_REFUSED;
    }
    phoenix_open_data(&w, &out);
    jsonw_arr(&w);
    for (; at < n && limit > 0 && out.n < out.cap / 2; at++, limit--) {
        write(t, &w, &rows[at]);
    }
    if (at == n) {
        return phoenix_close_list(t, &w, SLICE(""));
    }
    jsonw_arr_end(&w);
    phoenix_write_id(&w, "next_cursor", "Cursor", rows[at].id);
    return phoenix_close_data(t, &w, 200);
}

enum step_result phoenix_store(struct sdk_request *t, struct ingest *k, const struct row *r,
                               phoenix_writer write)
{
    struct jsonw w;

    if (write == NULL) {
        k->http = 204;
    } else {
        jsonw_init(&w, &k->response);
        jsonw_obj(&w);
        jsonw_key(&w, "data");
        write(t, &w, r);
        jsonw_obj_end(&w);
    }
    return sdk_ingest(t, k);
}

/* --- queries --- */

void phoenix_query_begin(struct phoenix_query *q, const char *from)
{
    *q = (struct phoenix_query){.sort = NULL};
    buf_init(&q->text, PHOENIX_QUERY_BYTES_MAX);
    jsonw_init(&q->w, &q->text);
    jsonw_obj(&q->w);
    jsonw_kstr(&q->w, "from", from);
    jsonw_key(&q->w, "filter");
    jsonw_arr(&q->w);
}

enum step_result phoenix_query_refuse(struct sdk_request *t, struct phoenix_query *q,
                                      const struct errmsg *err)
{
    buf_deinit(&q->text);
    return req_fail(t->req, 400, "invalid_request", "%s.", err->text);
}

/* Returns the query without its closing brace. One that was cut is not JSON, and is refused. */
static struct slice phoenix_query_end(struct sdk_request *t, struct phoenix_query *q)
{
    const char *const lists[][2] = {{"sort", q->sort}, {"with", q->with}, {"group", q->group}};
    struct slice text;

    jsonw_arr_end(&q->w);
    for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
        if (lists[i][1] != NULL) {
            jsonw_key(&q->w, lists[i][0]);
            jsonw_arr(&q->w);
            jsonw_str(&q->w, lists[i][1]);
            jsonw_arr_end(&q->w);
        }
    }
    if (q->since.n > 0) {
        jsonw_kslice(&q->w, "since", q->since);
    }
    if (q->until.n > 0) {
        jsonw_kslice(&q->w, "until", q->until);
    }
    text = q->text.full ? SLICE("") : arena_slice(t->req->arena, buf_slice(&q->text));
    buf_deinit(&q->text);
    return text;
}

struct phoenix_search {
    void *ctx; /* The caller's. */
    sdk_fn then;
    struct slice query;
    size_t limit, bytes;
    struct phoenix_found *ret;
};

static enum step_result phoenix_on_page(struct sdk_request *t);

static enum step_result phoenix_next_page(struct sdk_request *t)
{
    const struct phoenix_search *s = t->ctx;
    const size_t left = s->limit - s->ret->n;
    enum step_result next;
    struct jsonw w;
    struct buf json;

    buf_init(&json, 2 * PHOENIX_QUERY_BYTES_MAX);
    buf_add_slice(&json, s->query);
    jsonw_resume(&w, &json, true);
    jsonw_ku64(&w, "limit", left < PHOENIX_LIST_MAX ? left : PHOENIX_LIST_MAX);
    if (s->ret->next.n > 0) {
        jsonw_kslice(&w, "cursor", s->ret->next);
    }
    jsonw_obj_end(&w);
    next = sdk_find(t, buf_slice(&json), phoenix_on_page);
    buf_deinit(&json);
    return next;
}

static enum step_result phoenix_on_page(struct sdk_request *t)
{
    const struct result *page = t->found;
    struct phoenix_search *s = t->ctx;
    struct phoenix_found *all = s->ret;
    struct item *v = arena_alloc(t->req->arena, (all->n + page->n_items + 1) * sizeof *v);

    for (size_t i = 0; i < all->n; i++) {
        v[i] = all->v[i];
    }
    for (size_t i = 0; i < page->n_items; i++) {
        const struct row *r = &page->items[i].row;

        v[all->n++] = page->items[i];
        s->bytes += r->input.n + r->output.n + r->meta.n + r->events.n;
    }
    all->v = v;
    all->next = page->next;
    if (all->next.n > 0 && all->n < s->limit && s->bytes < SDK_RESPONSE_BYTES_MAX) {
        return phoenix_next_page(t);
    }
    t->ctx = s->ctx;
    return s->then(t);
}

enum step_result phoenix_find(struct sdk_request *t, struct phoenix_query *q, size_t limit,
                              struct phoenix_found *ret, sdk_fn then)
{
    const struct phoenix_search s = {
        .ctx = t->ctx, .then = then, .query = phoenix_query_end(t, q), .limit = limit, .ret = ret};

    *ret = (struct phoenix_found){.next = q->cursor};
    t->ctx = arena_dup(t->req->arena, &s, sizeof s);
    return phoenix_next_page(t);
}

enum step_result phoenix_find_groups(struct sdk_request *t, struct phoenix_query *q, sdk_fn then)
{
    enum step_result next;
    struct jsonw w;
    struct buf json;

    buf_init(&json, 2 * PHOENIX_QUERY_BYTES_MAX);
    buf_add_slice(&json, phoenix_query_end(t, q));
    jsonw_resume(&w, &json, true);
    jsonw_ku64(&w, "limit", PHOENIX_GROUPS_MAX);
    jsonw_obj_end(&w);
    next = sdk_find(t, buf_slice(&json), then);
    buf_deinit(&json);
    return next;
}

static enum step_result phoenix_version(struct sdk_request *t)
{
    return sdk_respond_as(t, 200, "text/plain", SLICE(PHOENIX_VERSION));
}

SDK_HANDLER(phoenix_version, SDK_NEEDS_NOTHING);

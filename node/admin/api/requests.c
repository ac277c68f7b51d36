/* Queries the records of all nodes (node/telemetry/query). GET requests searches requests and
 * spans, GET requests/ID returns one in full, and GET requests/sums returns counts, tokens and cost
 * by group. */
#include "node/admin/api/api_i.h"
#include "node/admin/api/queries.h"
#include "node/telemetry/query/cluster_query.h"
#include "node/telemetry/query/span_merge.h"
#include "node/telemetry/store/query.h"

/* A star in one of these can only be meant as a pattern. */
#define REQUESTS_NAMES \
    (QUERY_BIT(team) | QUERY_BIT(key) | QUERY_BIT(node) | QUERY_BIT(provider) | QUERY_BIT(model))

enum requests_form { REQUESTS_LIST, REQUESTS_ONE, REQUESTS_SUMS };

struct requests { /* In the call's arena. */
    struct cluster_query find;
    struct span_merge fold;
    struct sums sums;
    struct call *call;
    bool content, one;
};

static void requests_write_names(struct jsonw *w, const char *key, const struct slice *v, size_t n)
{
    jsonw_key(w, key);
    jsonw_arr(w);
    for (size_t i = 0; i < n; i++) {
        jsonw_slice(w, v[i]);
    }
    jsonw_arr_end(w);
}

static void requests_write_missing(const struct requests *q, struct jsonw *w)
{
    requests_write_names(w, "missing", q->find.missing, q->find.n_missing);
    if (q->find.n_lost > 0) {
        requests_write_names(w, "lost", q->find.lost, q->find.n_lost);
    }
}

static void requests_write(const struct requests *q, struct jsonw *w)
{
    const struct search_page *page = &q->find.page;

    jsonw_obj(w);
    jsonw_key(w, "items");
    jsonw_arr(w);
    for (size_t i = 0; i < page->n; i++) {
        queries_write_row(q->call, w, &page->rows[i], q->content);
    }
    jsonw_arr_end(w);
    if (page->next_us > 0) {
        const char *next =
            arena_printf(&q->call->arena, "%llu:%.*s", (unsigned long long)page->next_us,
                         SLICE_FMT(page->next_id));
        jsonw_kstr(w, "next", next);
    }
    requests_write_missing(q, w);
    jsonw_obj_end(w);
}

static void requests_folded(struct span_merge *folded)
{
    struct requests *q = CONTAINER_OF(folded, struct requests, fold);
    struct cluster_query *f = &q->find;
    struct call *c = q->call;
    struct jsonw w;

    jsonw_init(&w, &c->out);
    f->page.rows = folded->rows;
    f->page.n = folded->n;
    if (q->one && f->page.n == 0) {
        const char *doubt =
            f->n_missing == 0
                ? ""
                : arena_printf(&c->arena, ", or have been on %.*s, whose records are unavailable",
                               SLICE_FMT(f->missing[0]));
        span_merge_end(folded);
        cluster_query_end(f);
        call_refuse(c, 404, "not_found",
                    "Request not found on any node. Check the id; its record may have expired%s.",
                    doubt);
        return;
    }
    if (q->one) {
        queries_write_row(c, &w, &f->page.rows[0], true);
    } else {
        requests_write(q, &w);
    }
    span_merge_end(folded);
    cluster_query_end(f);
    call_reply(c, 200);
}

static void requests_done(struct cluster_query *f)
{
    struct requests *q = CONTAINER_OF(f, struct requests, find);

    q->fold = (struct span_merge){.by = f->by,
                                  .reply = f->reply,
                                  .done = requests_folded,
                                  .rows = f->page.rows,
                                  .n = f->page.n};
    span_merge_begin(&q->fold, f->query);
}

static void requests_summed(struct cluster_query *f)
{
    struct requests *q = CONTAINER_OF(f, struct requests, find);
    struct jsonw w;

    jsonw_init(&w, &q->call->out);
    jsonw_obj(&w);
    jsonw_key(&w, "items");
    sums_json(&q->sums, &w);
    jsonw_kbool(&w, "partial", q->sums.partial);
    requests_write_missing(q, &w);
    jsonw_obj_end(&w);
    sums_deinit(&q->sums);
    cluster_query_end(f);
    call_reply(q->call, 200);
}

static void requests_search(struct call *c, struct slice text, enum requests_form form)
{
    struct requests *q = arena_zalloc(&c->arena, sizeof *q);
    struct errmsg err = {{0}};
    struct query query;

    if (c->api->cfg.finder->records == NULL) {
        call_refuse(c, 404, "not_found", "Records are disabled on this node: records.size is 0.");
        return;
    }
    if (c->within.n > 0) { /* Terms are ANDed, so the caller's cannot widen the search. */
        text = slice_str(
            arena_printf(&c->arena, "team=%.*s&%.*s", SLICE_FMT(c->within), SLICE_FMT(text)));
    }
    if (query_read(text, &c->arena, &query, &err) != 0) {
        call_refuse(c, 400, "invalid_request", "%s", err.text);
        return;
    }
    for (size_t i = 0; i < query.n_terms; i++) {
        const struct query_term *t = &query.terms[i];

        if ((REQUESTS_NAMES >> t->tag & 1) != 0 && slice_find(t->value, '*') < t->value.n) {
            call_refuse(c, 400, "invalid_request",
                        "This list compares whole values. For patterns, use /admin/v1/query or "
                        "`quoratectl query`.");
            return;
        }
    }
    if (query.text.n > 0 && c->role == TOKEN_ANALYST) { /* Matches would reveal the content. */
        call_refuse(c, 403, "forbidden", "%.*s may not search recorded content. Remove `text`.",
                    SLICE_FMT(c->who));
        return;
    }
    q->call = c;
    q->content = query.content;
    q->one = form == REQUESTS_ONE;
    if (form == REQUESTS_SUMS) {
        sums_init(&q->sums, query.by, query.bucket_us);
        cluster_query_sums(&q->find, c->api->cfg.finder, text, &q->sums, c->api->mailbox,
                           requests_summed);
        return;
    }
    cluster_query_begin(&q->find, c->api->cfg.finder, text, query.limit, c->api->mailbox,
                        requests_done);
}

static void requests_list_resolved(struct call *c)
{
    requests_search(c, c->query, REQUESTS_LIST);
}

void requests_list(struct call *c)
{
    datasets_resolve(c, requests_list_resolved);
}

/* --- a request that a worker still remembers; its record adds the user, content and more --- */

struct requests_recent { /* In the call's arena. */
    struct records_query ask;
    struct call *call;
    yyjson_doc *remembered;
};

/* Writes the members of @object that are not in @except, which may be NULL. */
static void requests_add_members(struct jsonw *w, yyjson_val *object, yyjson_val *except)
{
    yyjson_obj_iter members = yyjson_obj_iter_with(object);

    for (yyjson_val *key; (key = yyjson_obj_iter_next(&members)) != NULL;) {
        if (yyjson_obj_get(except, yyjson_get_str(key)) == NULL) {
            char *text = yyjson_val_write(yyjson_obj_iter_get_val(key), 0, NULL);
            jsonw_key(w, yyjson_get_str(key));
            jsonw_raw(w, text != NULL ? slice_str(text) : SLICE("null"));
            free(text);
        }
    }
}

static void requests_recalled(struct records_query *a)
{
    struct requests_recent *q = CONTAINER_OF(a, struct requests_recent, ask);
    yyjson_val *remembered = yyjson_doc_get_root(q->remembered);
    struct slice answer = buf_slice(&a->result);
    struct call *c = q->call;
    struct search_page page;
    yyjson_doc *row = NULL;
    struct jsonw w;

    search_merge(&answer, 1, 1, &c->arena, &page);
    if (page.n > 0) {
        jsonw_init(&w, &c->out);
        row_json(&w, &page.rows[0], true);
        (void)json_parse_wrapped(buf_slice(&c->out), &row, NULL);
        buf_clear(&c->out);
    }
    jsonw_init(&w, &c->out);
    jsonw_obj(&w);
    requests_add_members(&w, remembered, NULL);
    requests_add_members(&w, yyjson_doc_get_root(row), remembered);
    jsonw_obj_end(&w);
    yyjson_doc_free(row);
    yyjson_doc_free(q->remembered);
    buf_deinit(&a->query);
    buf_deinit(&a->result);
    call_reply(c, 200);
}

static void requests_recall(struct call *c, struct slice json)
{
    struct requests_recent *q = arena_zalloc(&c->arena, sizeof *q);
    const char *query;

    if (c->api->cfg.finder->records == NULL ||
        json_parse_raw_numbers(json, &q->remembered, NULL) != 0) {
        buf_add_slice(&c->out, json);
        call_reply(c, 200);
        return;
    }
    query = arena_printf(&c->arena, "id=%.*s&kind=request&source=&limit=1&content=1&since=%s",
                         SLICE_FMT(c->wanted),
                         yyjson_get_str(yyjson_obj_get(yyjson_doc_get_root(q->remembered), "at")));
    q->call = c;
    records_query_init(&q->ask, slice_str(query), c->api->mailbox, requests_recalled);
    records_query(c->api->cfg.finder->records, &q->ask);
}

/* This node's workers remember the most recent requests. Older ones are in the records. */
static void requests_found(void *owner, struct slice json)
{
    struct call *c = owner;

    if (json.n > 0 && c->within.n == 0 && c->role != TOKEN_ANALYST) {
        requests_recall(c, json);
        return;
    }
    requests_search(
        c, slice_str(arena_printf(&c->arena, "id=%.*s&limit=1&content=1", SLICE_FMT(c->wanted))),
        REQUESTS_ONE);
}

void requests_get(struct call *c, struct slice id)
{
    if (slice_eq(id, SLICE("sums"))) {
        requests_search(c, c->query, REQUESTS_SUMS);
        return;
    }
    c->wanted = id;
    c->api->cfg.find_record(c->api->cfg.arg, call_decode(c, id), requests_found, c);
}

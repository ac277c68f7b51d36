/* Objects that only Phoenix has, such as splits and labels, are rows of kind ROW_DOCUMENT:
 *
 *   model_asked  the type       identifier  the key        name  what users call it
 *   meta         the rest       parent      the member, if the document is a link
 *
 * A link is a row of its own, so that two requests can add members at the same time. */
#include <stdlib.h>

#include "node/endpoints/observability/phoenix/phoenix.h"

#define DOCUMENTS_META_BYTES (32u << 10)

bool phoenix_has_documents(const struct sdk_request *t)
{
    return t->req->worker->rows.to != NULL;
}

/* --- reading --- */

struct documents_load {
    void *ctx; /* The caller's. */
    struct data_rows *ret;
    sdk_fn then;
};

static int documents_cmp(const void *a, const void *b)
{
    const struct row *x = a, *y = b;

    return row_order(y->at_us, y->id, x->at_us, x->id);
}

void phoenix_oldest_first(struct row *rows, size_t n)
{
    if (n > 0) {
        qsort(rows, n, sizeof *rows, documents_cmp);
    }
}

static enum step_result documents_on_loaded(struct sdk_request *t)
{
    const struct documents_load *load = t->ctx;

    if (load->ret->more) {
        return req_fail(t->req, 413, "request_too_large",
                        "More than %d splits, labels or assignments would have to be read.",
                        PAGED_QUERY_ROWS_MAX);
    }
    phoenix_oldest_first(load->ret->v, load->ret->n);
    t->ctx = load->ctx;
    return load->then(t);
}

enum step_result phoenix_documents(struct sdk_request *t, struct slice dataset, const char *type,
                                   struct data_rows *ret, sdk_fn then)
{
    const struct documents_load load = {t->ctx, ret, then};
    struct buf query;

    if (!phoenix_has_documents(t)) {
        *ret = (struct data_rows){.v = arena_alloc(t->req->arena, sizeof *ret->v)};
        return then(t);
    }
    t->ctx = arena_dup(t->req->arena, &load, sizeof load);
    buf_init(&query, QUERY_BYTES_MAX);
    buf_printf(&query, "&kind=document&model_asked=%s", type);
    sdk_query_add(&query, "dataset", dataset.n > 0 ? dataset : SLICE(ROW_ANNOTATIONS));
    return data_load(t, &query, ret, documents_on_loaded);
}

struct row *phoenix_by_key(const struct data_rows *all, struct slice key)
{
    for (size_t i = 0; i < all->n; i++) {
        if (slice_eq(all->v[i].identifier, key)) {
            return &all->v[i];
        }
    }
    return NULL;
}

struct row *phoenix_by_name(const struct data_rows *all, struct slice name)
{
    for (size_t i = 0; i < all->n; i++) {
        if (slice_eq(all->v[i].name, name)) {
            return &all->v[i];
        }
    }
    return NULL;
}

void phoenix_write_member(struct jsonw *w, const struct row *r, const char *key,
                          const char *otherwise)
{
    yyjson_doc *doc = NULL;
    yyjson_val *v;
    size_t n = 0;
    char *json;

    if (r != NULL && r->meta.n > 0) {
        (void)json_parse_raw_numbers(r->meta, &doc, NULL);
    }
    v = yyjson_obj_get(yyjson_doc_get_root(doc), key);
    json = v != NULL && !yyjson_is_null(v) ? yyjson_val_write(v, 0, &n) : NULL;
    sdk_write_raw(w, key, slice_of(json, json != NULL ? n : 0), otherwise);
    free(json);
    yyjson_doc_free(doc);
}

/* --- writing --- */

struct row phoenix_document_like(const struct row *like, struct arena *a, const char *type,
                                 struct slice key, struct slice member)
{
    return (struct row){.kind = ROW_DOCUMENT,
                        .id = slice_str(arena_printf(a, "%s:%zu:%.*s%.*s", type, key.n,
                                                     SLICE_FMT(key), SLICE_FMT(member))),
                        .team = like->team,
                        .dataset = like->dataset.n > 0 ? like->dataset : SLICE(ROW_ANNOTATIONS),
                        .model_asked = slice_str(type),
                        .identifier = key,
                        .parent = member,
                        .seen_us = like->seen_us,
                        .at_us = like->seen_us};
}

struct row phoenix_link(struct sdk_request *t, struct slice dataset, const char *type,
                        struct slice owner, struct slice member)
{
    struct row like;

    ingest_row_template(t->req, &like);
    like.dataset = dataset;
    return phoenix_document_like(&like, t->req->arena, type, owner, member);
}

struct row phoenix_document(struct sdk_request *t, struct slice dataset, const char *type,
                            struct slice key)
{
    char id[25];

    if (key.n == 0) {
        data_id(t, id);
        key = arena_slice(t->req->arena, slice_str(id));
    }
    return phoenix_link(t, dataset, type, key, SLICE(""));
}

void phoenix_remove(struct buf *rows, const struct row *r)
{
    row_add(rows, &(struct row){.kind = r->kind,
                                .id = r->id,
                                .trace = r->trace,
                                .team = r->team,
                                .dataset = r->dataset,
                                .seen_us = r->seen_us,
                                .code = SLICE(DATA_DELETED)});
}

void phoenix_replace(struct sdk_request *t, struct buf *rows, const struct row *r)
{
    if (phoenix_has_documents(t)) {
        phoenix_remove(rows, r);
    }
    row_add(rows, r);
}

static void documents_keep(struct data_rows *all, const struct strmap *keys)
{
    size_t n = 0;

    for (size_t i = 0; i < all->n; i++) {
        if (strmap_get(keys, all->v[i].identifier) != NULL) {
            all->v[n++] = all->v[i];
        }
    }
    all->n = n;
}

void phoenix_keep_linked(struct data_rows *all, const struct data_rows *links, struct slice owner)
{
    struct strmap members;

    strmap_init(&members);
    for (size_t i = 0; i < links->n; i++) {
        if (slice_eq(links->v[i].identifier, owner)) {
            (void)strmap_put(&members, links->v[i].parent, all);
        }
    }
    documents_keep(all, &members);
    strmap_deinit(&members);
}

struct ingest *phoenix_relink(struct sdk_request *t, struct data_rows *all,
                              const struct data_rows *links, const struct row *like,
                              struct sdk_filter keys)
{
    struct ingest *k = NULL;
    struct strmap wanted;

    strmap_init(&wanted);
    for (size_t i = 0; i < keys.n; i++) {
        (void)strmap_put(&wanted, keys.v[i], all);
    }
    documents_keep(all, &wanted);
    if (all->n < wanted.n_live) {
        (void)req_fail(t->req, 404, "not_found", "%zu of the ids do not exist.",
                       wanted.n_live - all->n);
    } else {
        k = sdk_ingest_new(t);
    }
    for (size_t i = 0; k != NULL && i < links->n; i++) {
        if (slice_eq(links->v[i].identifier, like->identifier) &&
            strmap_get(&wanted, links->v[i].parent) == NULL) {
            phoenix_remove(&k->write.rows, &links->v[i]);
        }
    }
    for (size_t i = 0; k != NULL && i < all->n; i++) {
        const struct row link = phoenix_document_like(
            like, t->req->arena, arena_strdup(t->req->arena, like->model_asked), like->identifier,
            all->v[i].identifier);

        row_add(&k->write.rows, &link);
    }
    strmap_deinit(&wanted);
    return k;
}

static const char *documents_fault(struct slice key, yyjson_val *v)
{
    const struct slice text = json_slice(v);
    bool is_color = text.n == 7 && text.p[0] == '#';

    for (size_t i = 1; is_color && i < text.n; i++) {
        is_color = slice_find(SLICE("0123456789abcdefABCDEF"), text.p[i]) < 22;
    }
    if (v == NULL || yyjson_is_null(v)) {
        return NULL;
    }
    if (slice_eq(key, SLICE("color"))) {
        return is_color ? NULL : "color: expected a value such as #33c5e8.";
    }
    if (slice_eq(key, SLICE("metadata"))) {
        return yyjson_is_obj(v) ? NULL : "metadata: expected an object.";
    }
    return yyjson_is_str(v) ? NULL : "description: expected a string.";
}

/* A null description clears it. Other null members change nothing. */
bool phoenix_patch(struct sdk_request *t, struct row *r, yyjson_val *body, const char *keys)
{
    const char *fault = NULL;
    struct jsonw w;
    struct buf meta;

    buf_init(&meta, DOCUMENTS_META_BYTES);
    jsonw_init(&w, &meta);
    jsonw_obj(&w);
    for (struct slice rest = slice_str(keys); rest.n > 0 && fault == NULL;) {
        const char *key = arena_strdup(t->req->arena, scan_word(&rest));
        yyjson_val *v = yyjson_obj_get(body, key);

        fault = documents_fault(slice_str(key), v);
        if (v != NULL && (!yyjson_is_null(v) || strcmp(key, "description") == 0)) {
            sdk_write_raw(&w, key, sdk_value(t, body, key), "null");
        } else {
            phoenix_write_member(&w, r, key, "null");
        }
    }
    jsonw_obj_end(&w);
    fault = fault == NULL && meta.full ? "The description and metadata exceed 32 KiB." : fault;
    r->meta = arena_slice(t->req->arena, buf_slice(&meta));
    r->seen_us = (uint64_t)loop_cluster_ms(t->req->worker->loop) * 1000;
    buf_deinit(&meta);
    if (fault != NULL) {
        (void)phoenix_invalid(t, fault);
    }
    return fault == NULL;
}

bool phoenix_edit(struct sdk_request *t, const struct data_rows *all, struct row *r,
                  const char *keys)
{
    const struct row *same;

    if (!phoenix_name_of(t, sdk_body(t), &r->name) || !phoenix_patch(t, r, sdk_body(t), keys)) {
        return false;
    }
    same = phoenix_by_name(all, r->name);
    if (same != NULL && !slice_eq(same->id, r->id)) {
        (void)req_fail(t->req, 409, "invalid_request", "The name \"%.*s\" is taken.",
                       SLICE_FMT(r->name));
        return false;
    }
    return true;
}

/* Datasets, their items, and runs over them, as Langfuse's SDKs know them. */
#include <stdio.h>

#include "base/clock.h"
#include "base/crypto.h"
#include "node/endpoints/observability/calls.h"
#include "node/endpoints/observability/data.h"

#define LRUN_HEX_CHARS 16

/* --- datasets --- */

static void lset_write(struct jsonw *w, const struct data_set *d)
{
    jsonw_obj(w);
    jsonw_kslice(w, "id", d->name);
    jsonw_kslice(w, "name", d->spec.title);
    told_opt(w, "description", d->spec.description);
    told_raw(w, "metadata", d->spec.metadata, "null");
    told_raw(w, "inputSchema", d->spec.input_schema, "null");
    told_raw(w, "expectedOutputSchema", d->spec.output_schema, "null");
    jsonw_kslice(w, "projectId", d->spec.team);
    row_json_time(w, "createdAt", (uint64_t)d->spec.created_ms * 1000);
    row_json_time(w, "updatedAt", d->changed_us);
    jsonw_obj_end(w);
}

static enum step_next lset_answer(struct told *t)
{
    struct data_set d;
    struct jsonw w;
    struct buf out;

    if (!data_found(t, &d)) {
        return STEP_REFUSED;
    }
    buf_init(&out, 4 * SPEC_BYTES_MAX);
    jsonw_init(&w, &out);
    lset_write(&w, &d);
    return told_answer(t, 200, &out);
}

enum step_next langfuse_dataset(struct told *t)
{
    return data_find(t, t->part[0], SLICE(""), lset_answer);
}

enum step_next langfuse_dataset_new(struct told *t)
{
    struct spec_dataset s = {.created_ms = 0};
    yyjson_val *root;
    yyjson_doc *doc;

    if (!told_json(t, &doc)) {
        return STEP_REFUSED;
    }
    root = yyjson_doc_get_root(doc);
    s.title = told_text(t, root, "name");
    s.description = told_text(t, root, "description");
    s.metadata = told_value(t, root, "metadata");
    s.input_schema = told_value(t, root, "inputSchema");
    s.output_schema = told_value(t, root, "expectedOutputSchema");
    yyjson_doc_free(doc);
    return data_put(t, &s, lset_answer);
}

static enum step_next lset_list(struct told *t)
{
    uint64_t page = told_param_u64(t, "page", 1, UINT32_MAX);
    uint64_t limit = told_param_u64(t, "limit", 50, 100);
    struct data_set *all;
    struct jsonw w;
    struct buf out;
    size_t n;

    if (!told_changed(t)) {
        return STEP_REFUSED;
    }
    n = data_listed(t, &all);
    told_list(&w, &out, "data");
    for (size_t i = (page - 1) * limit; i < n && i < page * limit; i++) {
        lset_write(&w, &all[i]);
    }
    return told_list_end(t, &w, &out, page, limit, n);
}

enum step_next langfuse_datasets(struct told *t)
{
    return data_list(t, SLICE(""), lset_list);
}

/* --- items --- */

static void litem_write(struct jsonw *w, const struct row *r)
{
    jsonw_obj(w);
    jsonw_kslice(w, "id", r->id);
    jsonw_kslice(w, "status", r->code.n > 0 ? r->code : SLICE("ACTIVE"));
    told_raw(w, "input", r->input, "null");
    told_raw(w, "expectedOutput", r->output, "null");
    told_raw(w, "metadata", r->meta, "null");
    told_opt(w, "sourceTraceId", r->ran);
    told_opt(w, "sourceObservationId", r->parent);
    jsonw_kslice(w, "datasetId", r->dataset);
    jsonw_kslice(w, "datasetName", r->name);
    row_json_time(w, "createdAt", r->at_us);
    row_json_time(w, "updatedAt", r->seen_us);
    row_json_time(w, "version", r->seen_us);
    jsonw_key(w, "mediaReferences");
    jsonw_raw(w, SLICE("[]"));
    jsonw_obj_end(w);
}

/* What it was before fills what is not said now; the row is whole by itself. */
static enum step_next litem_store(struct told *t)
{
    struct row *r = t->own;
    struct req_keep *k;
    struct jsonw w;

    if (t->look->n > 0 && !slice_eq(t->look->rows[0].code, SLICE(DATA_GONE))) {
        row_fill(r, &t->look->rows[0]);
    }
    r->at_us = r->at_us > 0 ? r->at_us : r->seen_us;
    k = told_keep_new(t);
    row_add(&k->keep.rows, r);
    jsonw_init(&w, &k->answer);
    litem_write(&w, r);
    return told_keep(t, k);
}

static enum step_next litem_place(struct told *t)
{
    struct row *r = t->own;
    enum step_next next;
    struct data_set d;
    struct buf query;

    if (!data_found(t, &d)) {
        return STEP_REFUSED;
    }
    r->trace = r->dataset = d.name;
    r->name = d.spec.title;
    buf_init(&query, QUERY_BYTES_MAX);
    buf_add_str(&query, "&kind=item");
    told_escape(&query, "trace", d.name);
    told_escape(&query, "id", r->id);
    next = told_look(t, &query, 0, litem_store);
    buf_deinit(&query);
    return next;
}

enum step_next langfuse_item_new(struct told *t)
{
    struct row *r = arena_zalloc(t->req->arena, sizeof *r);
    struct slice dataset;
    yyjson_val *root;
    yyjson_doc *doc;
    char id[25];

    if (!told_json(t, &doc)) {
        return STEP_REFUSED;
    }
    root = yyjson_doc_get_root(doc);
    req_row_like(t->req, r);
    r->kind = ROW_ITEM;
    r->id = told_text(t, root, "id");
    r->input = told_value(t, root, "input");
    r->output = told_value(t, root, "expectedOutput");
    r->meta = told_value(t, root, "metadata");
    r->code = told_text(t, root, "status");
    r->ran = told_text(t, root, "sourceTraceId");
    r->parent = told_text(t, root, "sourceObservationId");
    dataset = told_text(t, root, "datasetName");
    yyjson_doc_free(doc);
    if (r->id.n == 0) {
        data_id(t, id);
        r->id = arena_slice(t->req->arena, slice_str(id));
    }
    if (r->id.n > 255) {
        return req_fail(t->req, 400, "invalid_request", "id: expected at most 255 bytes.");
    }
    t->own = r;
    return data_fits(t, r) ? data_find(t, dataset, SLICE(""), litem_place) : STEP_REFUSED;
}

static enum step_next litem_list(struct told *t)
{
    uint64_t page = told_param_u64(t, "page", 1, UINT32_MAX);
    uint64_t limit = told_param_u64(t, "limit", 50, 1000);
    struct row *rows;
    size_t n = data_items_found(t, &rows);
    struct jsonw w;
    struct buf out;

    told_list(&w, &out, "data");
    for (size_t i = (page - 1) * limit; i < n && i < page * limit; i++) {
        litem_write(&w, &rows[i]);
    }
    return told_list_end(t, &w, &out, page, limit, n);
}

static enum step_next litem_of_set(struct told *t)
{
    struct data_set d;

    return data_found(t, &d) ? data_items(t, d.name, litem_list) : STEP_REFUSED;
}

enum step_next langfuse_items(struct told *t)
{
    struct slice name = told_param(t, "datasetName");

    if (name.n == 0) {
        return req_fail(t->req, 400, "invalid_request", "datasetName: say which dataset.");
    }
    return data_find(t, name, SLICE(""), litem_of_set);
}

static enum step_next litem_look(struct told *t, struct slice id, told_fn then)
{
    enum step_next next;
    struct buf query;

    buf_init(&query, QUERY_BYTES_MAX);
    buf_add_str(&query, "&kind=item");
    told_escape(&query, "id", id);
    next = told_look(t, &query, 0, then);
    buf_deinit(&query);
    return next;
}

/* NULL: refused. */
static const struct row *litem_found(struct told *t)
{
    if (t->look->n == 0 || slice_eq(t->look->rows[0].code, SLICE(DATA_GONE))) {
        (void)req_fail(t->req, 404, "not_found", "There is no such dataset item.");
        return NULL;
    }
    return &t->look->rows[0];
}

static enum step_next litem_answer(struct told *t)
{
    const struct row *r = litem_found(t);
    struct jsonw w;
    struct buf out;

    if (r == NULL) {
        return STEP_REFUSED;
    }
    buf_init(&out, TOLD_ANSWER_MAX);
    jsonw_init(&w, &out);
    litem_write(&w, r);
    return told_answer(t, 200, &out);
}

enum step_next langfuse_item(struct told *t)
{
    return litem_look(t, t->part[0], litem_answer);
}

static enum step_next litem_drop(struct told *t)
{
    const struct row *r = litem_found(t);
    struct req_keep *k;
    struct row gone;

    if (r == NULL) {
        return STEP_REFUSED;
    }
    req_row_like(t->req, &gone);
    gone.kind = ROW_ITEM;
    gone.id = r->id;
    gone.trace = gone.dataset = r->dataset;
    gone.code = SLICE(DATA_GONE);
    k = told_keep_new(t);
    row_add(&k->keep.rows, &gone);
    buf_add_str(&k->answer, "{\"message\":\"Dataset item successfully deleted\"}");
    return told_keep(t, k);
}

enum step_next langfuse_item_gone(struct told *t)
{
    return litem_look(t, t->part[0], litem_drop);
}

/* --- runs: items that were tried, each in a trace --- */

/* Newer SDKs count it themselves, from the same words. */
static struct slice lrun_id(struct told *t, struct slice team, struct slice set, struct slice name)
{
    char hex[2 * SHA256_BYTES + 1];
    uint8_t digest[SHA256_BYTES];
    struct jsonw w;
    struct buf b;

    buf_init(&b, 4096);
    jsonw_init(&w, &b);
    jsonw_arr(&w);
    jsonw_str(&w, "langfuse-experiment-v1");
    jsonw_slice(&w, team);
    jsonw_slice(&w, set);
    jsonw_slice(&w, name);
    jsonw_arr_end(&w);
    crypto_sha256(buf_slice(&b), digest);
    buf_deinit(&b);
    hex_encode(digest, sizeof digest, hex);
    return arena_slice(t->req->arena, slice_of(hex, LRUN_HEX_CHARS));
}

static void lrun_write_item(struct jsonw *w, const struct row *r)
{
    jsonw_obj(w);
    jsonw_kslice(w, "id", r->id);
    jsonw_kslice(w, "datasetRunId", r->trace);
    jsonw_kslice(w, "datasetRunName", r->name);
    jsonw_kslice(w, "datasetItemId", r->id);
    jsonw_kslice(w, "traceId", r->ran);
    told_opt(w, "observationId", r->parent);
    row_json_time(w, "createdAt", r->at_us);
    row_json_time(w, "updatedAt", r->seen_us);
    jsonw_obj_end(w);
}

static enum step_next lrun_store(struct told *t)
{
    const struct row *item = litem_found(t);
    struct row *r = t->own;
    struct req_keep *k;
    struct jsonw w;

    if (item == NULL) {
        return STEP_REFUSED;
    }
    r->dataset = item->dataset;
    r->trace = lrun_id(t, r->team, item->dataset, r->name);
    k = told_keep_new(t);
    row_add(&k->keep.rows, r);
    jsonw_init(&w, &k->answer);
    lrun_write_item(&w, r);
    return told_keep(t, k);
}

enum step_next langfuse_run_new(struct told *t)
{
    struct row *r = arena_zalloc(t->req->arena, sizeof *r);
    yyjson_val *root;
    yyjson_doc *doc;

    if (!told_json(t, &doc)) {
        return STEP_REFUSED;
    }
    root = yyjson_doc_get_root(doc);
    req_row_like(t->req, r);
    r->kind = ROW_RUN;
    r->at_us = r->seen_us;
    r->id = told_text(t, root, "datasetItemId");
    r->name = told_text(t, root, "runName");
    r->why = told_text(t, root, "runDescription");
    r->meta = told_value(t, root, "metadata");
    r->ran = told_text(t, root, "traceId");
    r->parent = told_text(t, root, "observationId");
    yyjson_doc_free(doc);
    if (r->id.n == 0 || r->name.n == 0 || r->ran.n == 0) {
        return req_fail(t->req, 400, "invalid_request",
                        "Expected runName, datasetItemId and traceId.");
    }
    t->own = r;
    return data_fits(t, r) ? litem_look(t, r->id, lrun_store) : STEP_REFUSED;
}

static void lrun_write(struct jsonw *w, const struct data_set *d, const struct row *r)
{
    jsonw_kslice(w, "id", r->trace);
    jsonw_kslice(w, "name", r->name);
    told_opt(w, "description", r->why);
    told_raw(w, "metadata", r->meta, "{}");
    jsonw_kslice(w, "datasetId", d->name);
    jsonw_kslice(w, "datasetName", d->spec.title);
    row_json_time(w, "createdAt", r->at_us);
    row_json_time(w, "updatedAt", r->seen_us);
}

/* Each run once: rows of a run share its id. */
static enum step_next lrun_list(struct told *t)
{
    const struct look *l = t->look;
    struct jsonw w;
    struct buf out;
    struct groups runs;
    size_t n;

    groups_init(&runs, l->rows, l->n, GROUPS_BY(trace), GROUPS_ANY);
    told_list(&w, &out, "data");
    for (n = 0; n < runs.n; n++) {
        jsonw_obj(&w);
        lrun_write(&w, t->own, runs.v[n].rows);
        jsonw_obj_end(&w);
    }
    groups_deinit(&runs);
    return told_list_end(t, &w, &out, 1, n > 0 ? n : 1, n);
}

static enum step_next lrun_one(struct told *t)
{
    const struct look *l = t->look;
    struct jsonw w;
    struct buf out;

    if (l->n == 0) {
        return req_fail(t->req, 404, "not_found", "There is no such run.");
    }
    buf_init(&out, TOLD_ANSWER_MAX);
    jsonw_init(&w, &out);
    jsonw_obj(&w);
    lrun_write(&w, t->own, &l->rows[l->n - 1]);
    jsonw_key(&w, "datasetRunItems");
    jsonw_arr(&w);
    for (size_t i = l->n; i > 0; i--) {
        lrun_write_item(&w, &l->rows[i - 1]);
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    return told_answer(t, 200, &out);
}

static enum step_next lrun_look(struct told *t)
{
    struct data_set *d = arena_zalloc(t->req->arena, sizeof *d);
    enum step_next next;
    struct buf query;

    if (!data_found(t, d)) {
        return STEP_REFUSED;
    }
    t->own = d;
    buf_init(&query, QUERY_BYTES_MAX);
    buf_add_str(&query, "&kind=run");
    told_escape(&query, "dataset", d->name);
    if (t->part[1].n > 0) {
        told_escape(&query, "name", t->part[1]);
    }
    next = told_look(t, &query, 0, t->part[1].n > 0 ? lrun_one : lrun_list);
    buf_deinit(&query);
    return next;
}

enum step_next langfuse_runs(struct told *t)
{
    return data_find(t, t->part[0], SLICE(""), lrun_look);
}

enum step_next langfuse_run(struct told *t)
{
    return data_find(t, t->part[0], SLICE(""), lrun_look);
}

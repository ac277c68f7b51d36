/* Langfuse's datasets, their items, and runs over them. */
#include <stdio.h>

#include "base/clock.h"
#include "base/crypto.h"
#include "node/endpoints/observability/data.h"
#include "node/endpoints/observability/sdk.h"

#define LRUN_HEX_CHARS 16

/* --- datasets --- */

static void lset_write(struct jsonw *w, const struct data_set *d)
{
    jsonw_obj(w);
    jsonw_kslice(w, "id", d->name);
    jsonw_kslice(w, "name", d->spec.title);
    sdk_write_optional(w, "description", d->spec.description);
    sdk_write_raw(w, "metadata", d->spec.metadata, "null");
    sdk_write_raw(w, "inputSchema", d->spec.input_schema, "null");
    sdk_write_raw(w, "expectedOutputSchema", d->spec.output_schema, "null");
    jsonw_kslice(w, "projectId", d->spec.team);
    row_json_time(w, "createdAt", (uint64_t)d->spec.created_ms * 1000);
    row_json_time(w, "updatedAt", d->changed_us);
    jsonw_obj_end(w);
}

static enum step_result lset_respond(struct sdk_request *t)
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
    return sdk_respond(t, 200, &out);
}

static enum step_result langfuse_dataset(struct sdk_request *t)
{
    return data_find(t, t->params[0], SLICE(""), lset_respond);
}

static enum step_result langfuse_dataset_new(struct sdk_request *t)
{
    struct spec_dataset s = {.created_ms = 0};
    yyjson_val *root;
    yyjson_doc *doc;

    if (!sdk_json(t, &doc)) {
        return STEP_REFUSED;
    }
    root = yyjson_doc_get_root(doc);
    s.title = sdk_text(t, root, "name");
    s.description = sdk_text(t, root, "description");
    s.metadata = sdk_value(t, root, "metadata");
    s.input_schema = sdk_value(t, root, "inputSchema");
    s.output_schema = sdk_value(t, root, "expectedOutputSchema");
    yyjson_doc_free(doc);
    return data_put(t, &s, lset_respond);
}

static enum step_result lset_list(struct sdk_request *t)
{
    uint64_t page = sdk_param_u64(t, "page", 1, UINT32_MAX);
    uint64_t limit = sdk_param_u64(t, "limit", 50, 100);
    struct data_set *all;
    struct jsonw w;
    struct buf out;
    size_t n;

    if (!sdk_txn_ok(t)) {
        return STEP_REFUSED;
    }
    n = data_listed(t, &all);
    sdk_list_begin(&w, &out, "data");
    for (size_t i = (page - 1) * limit; i < n && i < page * limit; i++) {
        lset_write(&w, &all[i]);
    }
    return sdk_list_end(t, &w, &out, page, limit, n);
}

static enum step_result langfuse_datasets(struct sdk_request *t)
{
    return data_list(t, SLICE(""), lset_list);
}

/* --- items --- */

static void litem_write(struct jsonw *w, const struct row *r)
{
    jsonw_obj(w);
    jsonw_kslice(w, "id", r->id);
    jsonw_kslice(w, "status", r->code.n > 0 ? r->code : SLICE("ACTIVE"));
    sdk_write_raw(w, "input", r->input, "null");
    sdk_write_raw(w, "expectedOutput", r->output, "null");
    sdk_write_raw(w, "metadata", r->meta, "null");
    sdk_write_optional(w, "sourceTraceId", r->ran);
    sdk_write_optional(w, "sourceObservationId", r->parent);
    jsonw_kslice(w, "datasetId", r->dataset);
    jsonw_kslice(w, "datasetName", r->name);
    row_json_time(w, "createdAt", r->at_us);
    row_json_time(w, "updatedAt", r->seen_us);
    row_json_time(w, "version", r->seen_us);
    jsonw_key(w, "mediaReferences");
    jsonw_raw(w, SLICE("[]"));
    jsonw_obj_end(w);
}

/* Omitted fields take their previous values, so that each row is complete by itself. */
static enum step_result litem_store(struct sdk_request *t)
{
    struct row *r = t->ctx;
    struct ingest *k;
    struct jsonw w;

    if (t->result->n > 0 && !slice_eq(t->result->rows[0].code, SLICE(DATA_DELETED))) {
        row_fill(r, &t->result->rows[0]);
    }
    r->at_us = r->at_us > 0 ? r->at_us : r->seen_us;
    k = sdk_ingest_new(t);
    row_add(&k->write.rows, r);
    jsonw_init(&w, &k->response);
    litem_write(&w, r);
    return sdk_ingest(t, k);
}

static enum step_result litem_place(struct sdk_request *t)
{
    struct row *r = t->ctx;
    enum step_result next;
    struct data_set d;
    struct buf query;

    if (!data_found(t, &d)) {
        return STEP_REFUSED;
    }
    r->trace = r->dataset = d.name;
    r->name = d.spec.title;
    buf_init(&query, QUERY_BYTES_MAX);
    buf_add_str(&query, "&kind=item");
    sdk_query_add(&query, "trace", d.name);
    sdk_query_add(&query, "id", r->id);
    next = sdk_query(t, &query, 0, litem_store);
    buf_deinit(&query);
    return next;
}

static enum step_result langfuse_item_new(struct sdk_request *t)
{
    struct row *r = arena_zalloc(t->req->arena, sizeof *r);
    struct slice dataset;
    yyjson_val *root;
    yyjson_doc *doc;
    char id[25];

    if (!sdk_json(t, &doc)) {
        return STEP_REFUSED;
    }
    root = yyjson_doc_get_root(doc);
    ingest_row_template(t->req, r);
    r->kind = ROW_ITEM;
    r->id = sdk_text(t, root, "id");
    r->input = sdk_value(t, root, "input");
    r->output = sdk_value(t, root, "expectedOutput");
    r->meta = sdk_value(t, root, "metadata");
    r->code = sdk_text(t, root, "status");
    r->ran = sdk_text(t, root, "sourceTraceId");
    r->parent = sdk_text(t, root, "sourceObservationId");
    dataset = sdk_text(t, root, "datasetName");
    yyjson_doc_free(doc);
    if (r->id.n == 0) {
        data_id(t, id);
        r->id = arena_slice(t->req->arena, slice_str(id));
    }
    if (r->id.n > 255) {
        return req_fail(t->req, 400, "invalid_request", "id: expected at most 255 bytes.");
    }
    t->ctx = r;
    return data_fits(t, r) ? data_find(t, dataset, SLICE(""), litem_place) : STEP_REFUSED;
}

static enum step_result litem_list(struct sdk_request *t)
{
    uint64_t page = sdk_param_u64(t, "page", 1, UINT32_MAX);
    uint64_t limit = sdk_param_u64(t, "limit", 50, 1000);
    struct row *rows;
    size_t n = data_items_found(t, &rows);
    struct jsonw w;
    struct buf out;

    sdk_list_begin(&w, &out, "data");
    for (size_t i = (page - 1) * limit; i < n && i < page * limit; i++) {
        litem_write(&w, &rows[i]);
    }
    return sdk_list_end(t, &w, &out, page, limit, n);
}

static enum step_result litem_of_set(struct sdk_request *t)
{
    struct data_set d;

    return data_found(t, &d) ? data_items(t, d.name, litem_list) : STEP_REFUSED;
}

static enum step_result langfuse_items(struct sdk_request *t)
{
    struct slice name = sdk_param(t, "datasetName");

    if (name.n == 0) {
        return req_fail(t->req, 400, "invalid_request", "datasetName is required.");
    }
    return data_find(t, name, SLICE(""), litem_of_set);
}

static enum step_result litem_query(struct sdk_request *t, struct slice id, sdk_fn then)
{
    enum step_result next;
    struct buf query;

    buf_init(&query, QUERY_BYTES_MAX);
    buf_add_str(&query, "&kind=item");
    sdk_query_add(&query, "id", id);
    next = sdk_query(t, &query, 0, then);
    buf_deinit(&query);
    return next;
}

/* Returns NULL after req_fail(). */
static const struct row *litem_found(struct sdk_request *t)
{
    if (t->result->n == 0 || slice_eq(t->result->rows[0].code, SLICE(DATA_DELETED))) {
        (void)req_fail(t->req, 404, "not_found", "Dataset item not found.");
        return NULL;
    }
    return &t->result->rows[0];
}

static enum step_result litem_respond(struct sdk_request *t)
{
    const struct row *r = litem_found(t);
    struct jsonw w;
    struct buf out;

    if (r == NULL) {
        return STEP_REFUSED;
    }
    buf_init(&out, SDK_RESPONSE_BYTES_MAX);
    jsonw_init(&w, &out);
    litem_write(&w, r);
    return sdk_respond(t, 200, &out);
}

static enum step_result langfuse_item(struct sdk_request *t)
{
    return litem_query(t, t->params[0], litem_respond);
}

static enum step_result litem_drop(struct sdk_request *t)
{
    const struct row *r = litem_found(t);
    struct ingest *k;
    struct row gone;

    if (r == NULL) {
        return STEP_REFUSED;
    }
    ingest_row_template(t->req, &gone);
    gone.kind = ROW_ITEM;
    gone.id = r->id;
    gone.trace = gone.dataset = r->dataset;
    gone.code = SLICE(DATA_DELETED);
    k = sdk_ingest_new(t);
    row_add(&k->write.rows, &gone);
    buf_add_str(&k->response, "{\"message\":\"Dataset item successfully deleted\"}");
    return sdk_ingest(t, k);
}

static enum step_result langfuse_item_gone(struct sdk_request *t)
{
    return litem_query(t, t->params[0], litem_drop);
}

/* --- runs: items that were tried, each with a trace --- */

/* Newer SDKs derive the same id from the same inputs. */
static struct slice lrun_id(struct sdk_request *t, struct slice team, struct slice set,
                            struct slice name)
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
    sdk_write_optional(w, "observationId", r->parent);
    row_json_time(w, "createdAt", r->at_us);
    row_json_time(w, "updatedAt", r->seen_us);
    jsonw_obj_end(w);
}

static enum step_result lrun_store(struct sdk_request *t)
{
    const struct row *item = litem_found(t);
    struct row *r = t->ctx;
    struct ingest *k;
    struct jsonw w;

    if (item == NULL) {
        return STEP_REFUSED;
    }
    r->dataset = item->dataset;
    r->trace = lrun_id(t, r->team, item->dataset, r->name);
    k = sdk_ingest_new(t);
    row_add(&k->write.rows, r);
    jsonw_init(&w, &k->response);
    lrun_write_item(&w, r);
    return sdk_ingest(t, k);
}

static enum step_result langfuse_run_new(struct sdk_request *t)
{
    struct row *r = arena_zalloc(t->req->arena, sizeof *r);
    yyjson_val *root;
    yyjson_doc *doc;

    if (!sdk_json(t, &doc)) {
        return STEP_REFUSED;
    }
    root = yyjson_doc_get_root(doc);
    ingest_row_template(t->req, r);
    r->kind = ROW_RUN;
    r->at_us = r->seen_us;
    r->id = sdk_text(t, root, "datasetItemId");
    r->name = sdk_text(t, root, "runName");
    r->why = sdk_text(t, root, "runDescription");
    r->meta = sdk_value(t, root, "metadata");
    r->ran = sdk_text(t, root, "traceId");
    r->parent = sdk_text(t, root, "observationId");
    yyjson_doc_free(doc);
    if (r->id.n == 0 || r->name.n == 0 || r->ran.n == 0) {
        return req_fail(t->req, 400, "invalid_request",
                        "runName, datasetItemId and traceId are required.");
    }
    t->ctx = r;
    return data_fits(t, r) ? litem_query(t, r->id, lrun_store) : STEP_REFUSED;
}

static void lrun_write(struct jsonw *w, const struct data_set *d, const struct row *r)
{
    jsonw_kslice(w, "id", r->trace);
    jsonw_kslice(w, "name", r->name);
    sdk_write_optional(w, "description", r->why);
    sdk_write_raw(w, "metadata", r->meta, "{}");
    jsonw_kslice(w, "datasetId", d->name);
    jsonw_kslice(w, "datasetName", d->spec.title);
    row_json_time(w, "createdAt", r->at_us);
    row_json_time(w, "updatedAt", r->seen_us);
}

/* Lists each run once; all rows of a run share its id. */
static enum step_result lrun_list(struct sdk_request *t)
{
    const struct paged_query *l = t->result;
    struct jsonw w;
    struct buf out;
    struct groups runs;
    size_t n;

    groups_init(&runs, l->rows, l->n, GROUPS_BY(trace), GROUPS_ANY);
    sdk_list_begin(&w, &out, "data");
    for (n = 0; n < runs.n; n++) {
        jsonw_obj(&w);
        lrun_write(&w, t->ctx, runs.v[n].rows);
        jsonw_obj_end(&w);
    }
    groups_deinit(&runs);
    return sdk_list_end(t, &w, &out, 1, n > 0 ? n : 1, n);
}

static enum step_result lrun_one(struct sdk_request *t)
{
    const struct paged_query *l = t->result;
    struct jsonw w;
    struct buf out;

    if (l->n == 0) {
        return req_fail(t->req, 404, "not_found", "Dataset run not found.");
    }
    buf_init(&out, SDK_RESPONSE_BYTES_MAX);
    jsonw_init(&w, &out);
    jsonw_obj(&w);
    lrun_write(&w, t->ctx, &l->rows[l->n - 1]);
    jsonw_key(&w, "datasetRunItems");
    jsonw_arr(&w);
    for (size_t i = l->n; i > 0; i--) {
        lrun_write_item(&w, &l->rows[i - 1]);
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    return sdk_respond(t, 200, &out);
}

static enum step_result lrun_query(struct sdk_request *t)
{
    struct data_set *d = arena_zalloc(t->req->arena, sizeof *d);
    enum step_result next;
    struct buf query;

    if (!data_found(t, d)) {
        return STEP_REFUSED;
    }
    t->ctx = d;
    buf_init(&query, QUERY_BYTES_MAX);
    buf_add_str(&query, "&kind=run");
    sdk_query_add(&query, "dataset", d->name);
    if (t->params[1].n > 0) {
        sdk_query_add(&query, "name", t->params[1]);
    }
    next = sdk_query(t, &query, 0, t->params[1].n > 0 ? lrun_one : lrun_list);
    buf_deinit(&query);
    return next;
}

static enum step_result langfuse_runs(struct sdk_request *t)
{
    return data_find(t, t->params[0], SLICE(""), lrun_query);
}

static enum step_result langfuse_run(struct sdk_request *t)
{
    return data_find(t, t->params[0], SLICE(""), lrun_query);
}

SDK_HANDLER(langfuse_datasets, SDK_NEEDS_NOTHING);
SDK_HANDLER(langfuse_dataset_new, SDK_NEEDS_NOTHING);
SDK_HANDLER(langfuse_dataset, SDK_NEEDS_NOTHING);
SDK_HANDLER(langfuse_item_new, SDK_NEEDS_STORE);
SDK_HANDLER(langfuse_items, SDK_NEEDS_STORE);
SDK_HANDLER(langfuse_item, SDK_NEEDS_STORE);
SDK_HANDLER(langfuse_item_gone, SDK_NEEDS_STORE);
SDK_HANDLER(langfuse_run_new, SDK_NEEDS_STORE);
SDK_HANDLER(langfuse_runs, SDK_NEEDS_STORE);
SDK_HANDLER(langfuse_run, SDK_NEEDS_STORE);

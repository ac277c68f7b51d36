/* Langfuse's dataset runs: items that were tried, each with a trace. */
#include "base/crypto.h"
#include "node/endpoints/observability/langfuse/langfuse_data.h"
#include "node/endpoints/observability/langfuse/list.h"

#define LRUN_HEX_CHARS 16

/* Newer SDKs derive the same id from the same inputs. */
struct slice langfuse_run_id(struct sdk_request *t, struct slice team, struct slice set,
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
    const struct row *item = langfuse_item_found(t);
    struct row *r = t->ctx;
    struct ingest *k;
    struct jsonw w;

    if (item == NULL) {
        return STEP_REFUSED;
    }
    r->dataset = item->dataset;
    r->trace = langfuse_run_id(t, r->team, item->dataset, r->name);
    k = sdk_ingest_new(t);
    row_add(&k->write.rows, r);
    jsonw_init(&w, &k->response);
    lrun_write_item(&w, r);
    return sdk_ingest(t, k);
}

static enum step_result lrun_span_found(struct sdk_request *t)
{
    struct row *r = t->ctx;

    if (t->found->n_items == 0) {
        return req_fail(t->req, 404, "not_found", "Observation not found. Send its traceId too.");
    }
    r->ran = t->found->items[0].row.trace;
    return langfuse_item_find(t, r->id, lrun_store);
}

static enum step_result langfuse_run_new(struct sdk_request *t)
{
    struct row *r = t->ctx = arena_zalloc(t->req->arena, sizeof *r);
    yyjson_val *root = sdk_body(t);
    struct langfuse_query q;
    struct slice created;

    if (root == NULL) {
        return STEP_REFUSED;
    }
    ingest_row_template(t->req, r);
    r->kind = ROW_RUN;
    r->at_us = r->seen_us;
    r->id = sdk_text(t, root, "datasetItemId");
    r->name = sdk_text(t, root, "runName");
    r->why = sdk_text(t, root, "runDescription");
    r->meta = sdk_value(t, root, "metadata");
    r->ran = sdk_text(t, root, "traceId");
    r->parent = sdk_text(t, root, "observationId");
    created = sdk_text(t, root, "createdAt");
    if (r->id.n == 0 || r->name.n == 0 || r->ran.n + r->parent.n == 0) {
        return req_fail(t->req, 400, "invalid_request",
                        "runName, datasetItemId, and traceId or observationId are required.");
    }
    if (created.n > 0 && !url_params_time(t->req->arena, created, &created, &r->at_us)) {
        return req_fail(t->req, 400, "invalid_request", "createdAt: expected a time.");
    }
    if (!data_fits(t, r)) {
        return STEP_REFUSED;
    }
    if (r->ran.n > 0) {
        return langfuse_item_find(t, r->id, lrun_store);
    }
    langfuse_query_begin(&q, LANGFUSE_SPANS, t->req->arena);
    langfuse_query_is(&q, "id", r->parent);
    langfuse_query_members(&q);
    return list_run(t, &q, lrun_span_found);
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
    struct groups runs;
    struct list_page p;

    if (!list_page_begin(t, "", 1000, 1000, &p)) {
        return STEP_REFUSED;
    }
    groups_init(&runs, t->result->rows, t->result->n, GROUPS_BY(trace), GROUPS_ANY);
    for (size_t i = 0; i < runs.n; i++) {
        if (list_page_takes(&p)) {
            jsonw_obj(&p.w);
            lrun_write(&p.w, t->ctx, runs.v[i].rows);
            jsonw_obj_end(&p.w);
        }
    }
    groups_deinit(&runs);
    return list_page_end(t, &p);
}

static enum step_result lrun_list_items(struct sdk_request *t)
{
    struct list_page p;

    if (!list_page_begin(t, "datasetId runName", 50, 1000, &p)) {
        return STEP_REFUSED;
    }
    for (size_t i = t->result->n; i > 0; i--) {
        if (list_page_takes(&p)) {
            lrun_write_item(&p.w, &t->result->rows[i - 1]);
        }
    }
    return list_page_end(t, &p);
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

static enum step_result lrun_remove(struct sdk_request *t)
{
    struct ingest *k = sdk_ingest_new(t);
    struct row gone;

    ingest_row_template(t->req, &gone);
    gone.code = SLICE(DATA_DELETED);
    for (size_t i = 0; i < t->result->n; i++) {
        const struct row *r = &t->result->rows[i];

        gone.kind = r->kind;
        gone.id = r->id;
        gone.trace = r->trace;
        gone.dataset = r->dataset;
        row_add(&k->write.rows, &gone);
    }
    buf_add_str(&k->response, "{\"message\":\"Dataset run successfully deleted\"}");
    return sdk_ingest(t, k);
}

/* An experiment that Quorate or Phoenix ran also has a head and verdicts, under the same id. */
static enum step_result lrun_drop(struct sdk_request *t)
{
    enum step_result next;
    struct buf query;

    if (t->result->n == 0) {
        return req_fail(t->req, 404, "not_found", "Dataset run not found.");
    }
    buf_init(&query, QUERY_BYTES_MAX);
    buf_add_str(&query, "&lasting=1");
    sdk_query_add(&query, "dataset", t->result->rows[0].dataset);
    sdk_query_add(&query, "trace", t->result->rows[0].trace);
    next = sdk_query(t, &query, 0, lrun_remove);
    buf_deinit(&query);
    return next;
}

/* Finds the items of the run @name, or of all runs, in the dataset that has been looked up. */
static enum step_result lrun_query(struct sdk_request *t, struct slice name, sdk_fn then)
{
    struct data_set *d = t->ctx = arena_zalloc(t->req->arena, sizeof *d);
    enum step_result next;
    struct buf query;

    if (!data_found(t, d)) {
        return STEP_REFUSED;
    }
    buf_init(&query, QUERY_BYTES_MAX);
    buf_add_str(&query, "&kind=run");
    sdk_query_add(&query, "dataset", d->name);
    if (name.n > 0) {
        sdk_query_add(&query, "name", name);
    }
    next = sdk_query(t, &query, 0, then);
    buf_deinit(&query);
    return next;
}

static enum step_result lrun_of_set(struct sdk_request *t)
{
    const bool deletes = slice_eq(exchange_request(t->req->exchange)->method, SLICE("DELETE"));

    return lrun_query(t, t->params[1],
                      deletes              ? lrun_drop
                      : t->params[1].n > 0 ? lrun_one
                                           : lrun_list);
}

static enum step_result langfuse_runs(struct sdk_request *t)
{
    return data_find(t, t->params[0], SLICE(""), lrun_of_set);
}

static enum step_result lrun_items_of_set(struct sdk_request *t)
{
    return lrun_query(t, sdk_param(t, "runName"), lrun_list_items);
}

static enum step_result langfuse_run_items(struct sdk_request *t)
{
    if (sdk_param(t, "datasetId").n == 0 || sdk_param(t, "runName").n == 0) {
        return req_fail(t->req, 400, "invalid_request", "datasetId and runName are required.");
    }
    return data_find(t, SLICE(""), sdk_param(t, "datasetId"), lrun_items_of_set);
}

SDK_HANDLER(langfuse_run_new, SDK_NEEDS_STORE);
SDK_HANDLER(langfuse_runs, SDK_NEEDS_STORE);
SDK_HANDLER(langfuse_run_items, SDK_NEEDS_STORE);

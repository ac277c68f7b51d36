/* Langfuse's datasets and their items. */
#include "node/endpoints/observability/langfuse/langfuse_data.h"

#include <stdlib.h>

#include "node/endpoints/observability/langfuse/list.h"
#include "node/telemetry/formats/item.h"
#include "node/telemetry/model/tangle.h"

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
    struct data_set *all;
    struct list_page p;

    if (!sdk_txn_ok(t) || !list_page_begin(t, "", 50, 100, &p)) {
        return STEP_REFUSED;
    }
    for (size_t i = 0, n = data_listed(t, &all); i < n; i++) {
        if (list_page_takes(&p)) {
            lset_write(&p.w, &all[i]);
        }
    }
    return list_page_end(t, &p);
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
    const struct row *old = t->result->n > 0 ? &t->result->rows[0] : NULL;
    struct row *r = t->ctx;
    struct ingest *k;
    struct jsonw w;

    if (old != NULL && slice_eq(old->code, SLICE(DATA_DELETED))) {
        old = NULL;
    } else if (old != NULL) {
        row_fill(r, old);
        r->DATA_HAS_OWN_ID = old->DATA_HAS_OWN_ID;
    }
    r->at_us = r->at_us > 0 ? r->at_us : r->seen_us;
    k = sdk_ingest_new(t);
    (void)item_update(&k->write.rows, old, r);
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
    r->DATA_HAS_OWN_ID = r->id.n > 0;
    if (r->id.n == 0) {
        data_id(t, id);
        r->id = arena_slice(t->req->arena, slice_str(id));
    }
    if (r->id.n > 255) {
        return req_fail(t->req, 400, "invalid_request", "id: expected at most 255 bytes.");
    }
    if (r->code.n > 0 && !url_params_is_listed(SLICE("ACTIVE ARCHIVED"), r->code)) {
        return req_fail(t->req, 400, "invalid_request", "status: expected ACTIVE or ARCHIVED.");
    }
    t->ctx = r;
    return data_fits(t, r) ? data_find(t, dataset, SLICE(""), litem_place) : STEP_REFUSED;
}

#define LITEM_PARAMS      "datasetName version sourceTraceId sourceObservationId"
#define LITEM_CHANGED_MAX 2000 /* With more, all items of a version are loaded. */

/* Archived items are left out, because the SDKs run experiments on all items of this list. */
static struct row_list litem_listed(struct sdk_request *t, struct slice set)
{
    const struct sdk_filter traces = sdk_filter(t, "sourceTraceId");
    const struct sdk_filter spans = sdk_filter(t, "sourceObservationId");

    return (struct row_list){.kind = ROW_ITEM,
                             .terms = {{"dataset", .value = set},
                                       {"experiment", .values = traces.v, .n = traces.n},
                                       {"parent", .values = spans.v, .n = spans.n}},
                             .filter = ROW_LIST_KEPT " not code=ARCHIVED",
                             .sort = "-start"};
}

static enum step_result litem_list(struct sdk_request *t, struct slice set)
{
    return list_rows(t, LITEM_PARAMS, litem_listed(t, set), litem_write);
}

/* An earlier version is not stored as such. The items that have changed since are put together
 * from their revisions, and merged into a stretch of the others that surely covers the page. */
struct litem_version {
    struct slice set;
    uint64_t at_ms, latest_ms;
    struct data_rows changed, others;
    uint64_t n_before, n_others; /* Those before the stretch, and all. */
};

/* The order of litem_listed(). */
static int litem_order(const void *a, const void *b)
{
    const struct row *x = a, *y = b;

    return row_order(tangle_start_us(x), y->id, tangle_start_us(y), x->id);
}

static void litem_take_changed(struct sdk_request *t, struct litem_version *v)
{
    const struct sdk_filter traces = sdk_filter(t, "sourceTraceId");
    const struct sdk_filter spans = sdk_filter(t, "sourceObservationId");
    const size_t n = data_items_found(t, &v->changed.v);

    v->changed.n = 0;
    for (const struct row *r = v->changed.v; r < v->changed.v + n; r++) {
        if (!slice_eq(r->code, SLICE("ARCHIVED")) && sdk_filter_matches(traces, r->ran) &&
            sdk_filter_matches(spans, r->parent)) {
            v->changed.v[v->changed.n++] = *r;
        }
    }
    qsort(v->changed.v, v->changed.n, sizeof *v->changed.v, litem_order);
}

static enum step_result litem_merge(struct sdk_request *t, const struct litem_version *v)
{
    struct list_page p;

    if (!list_page_begin(t, LITEM_PARAMS, 50, 1000, &p)) {
        return STEP_REFUSED;
    }
    p.n = v->n_before;
    for (size_t i = 0, k = 0; i < v->changed.n || k < v->others.n;) {
        const bool is_changed =
            k == v->others.n ||
            (i < v->changed.n && litem_order(&v->changed.v[i], &v->others.v[k]) < 0);
        const struct row *r = is_changed ? &v->changed.v[i++] : &v->others.v[k++];

        if (list_page_takes(&p)) {
            litem_write(&p.w, r);
        }
    }
    p.n = v->changed.n + v->n_others;
    return list_page_end(t, &p);
}

static enum step_result litem_on_all(struct sdk_request *t)
{
    struct litem_version all = {.n_others = 0};

    litem_take_changed(t, &all);
    return litem_merge(t, &all);
}

static enum step_result litem_load_all(struct sdk_request *t)
{
    const struct litem_version *v = t->ctx;

    return data_items_at(t, v->set, v->at_ms, litem_on_all);
}

/* An item that has changed between the queries would be in neither result. */
static enum step_result litem_on_checked(struct sdk_request *t)
{
    const struct litem_version *v = t->ctx;

    return data_surveyed(t).version_ms == v->latest_ms ? litem_merge(t, v) : litem_load_all(t);
}

static enum step_result litem_on_others(struct sdk_request *t)
{
    struct litem_version *v = t->ctx;
    struct data_rows found = {.n = t->found->n_items};

    found.v = arena_alloc(t->req->arena, (found.n + 1) * sizeof *found.v);
    for (size_t i = 0; i < found.n; i++) {
        found.v[i] = t->found->items[i].row;
    }
    v->others = data_rows_copy(t->req->arena, found);
    v->n_others = t->found->total;
    return data_survey(t, v->set, litem_on_checked);
}

static enum step_result litem_on_changed(struct sdk_request *t)
{
    struct litem_version *v = t->ctx;
    struct row_list l = litem_listed(t, v->set);
    uint64_t page, limit;

    if (!list_paging(t, 50, 1000, &page, &limit)) {
        return STEP_REFUSED;
    }
    litem_take_changed(t, v);
    if (v->changed.n > LITEM_CHANGED_MAX) {
        return litem_load_all(t);
    }
    l.offset = (page - 1) * limit;
    l.offset = v->n_before = l.offset > v->changed.n ? l.offset - v->changed.n : 0;
    l.limit = limit + v->changed.n;
    l.total = true;
    l.filter =
        arena_printf(t->req->arena, "%s received<%llu", l.filter, (unsigned long long)v->at_ms + 1);
    return sdk_find_rows(t, &l, litem_on_others);
}

static enum step_result litem_of_version(struct sdk_request *t)
{
    struct litem_version *v = t->ctx;

    v->latest_ms = data_surveyed(t).version_ms;
    return v->latest_ms <= v->at_ms
               ? litem_list(t, v->set)
               : data_items_changed(t, v->set, v->at_ms, litem_on_changed, litem_load_all);
}

static enum step_result litem_of_set(struct sdk_request *t)
{
    struct slice version = sdk_param(t, "version");
    uint64_t at_us = 0;
    struct data_set d;

    if (version.n > 0 &&
        (!url_params_time(t->req->arena, version, &version, &at_us) || at_us < 1000)) {
        return req_fail(t->req, 400, "invalid_request",
                        "version: expected a time such as 2026-01-31T09:00:00Z.");
    }
    if (!data_found(t, &d)) {
        return STEP_REFUSED;
    }
    if (at_us == 0) {
        return litem_list(t, d.name);
    }
    t->ctx = arena_dup(t->req->arena, &(struct litem_version){.set = d.name, .at_ms = at_us / 1000},
                       sizeof(struct litem_version));
    return data_survey(t, d.name, litem_of_version);
}

static enum step_result langfuse_items(struct sdk_request *t)
{
    const struct slice name = sdk_param(t, "datasetName");

    if (name.n > 0) {
        return data_find(t, name, SLICE(""), litem_of_set);
    }
    if (sdk_param(t, "version").n > 0) {
        return req_fail(t->req, 400, "invalid_request", "version: needs a datasetName.");
    }
    return litem_list(t, SLICE(""));
}

enum step_result langfuse_item_find(struct sdk_request *t, struct slice id, sdk_fn then)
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

const struct row *langfuse_item_found(struct sdk_request *t)
{
    if (t->result->n == 0 || slice_eq(t->result->rows[0].code, SLICE(DATA_DELETED))) {
        (void)req_fail(t->req, 404, "not_found", "Dataset item not found.");
        return NULL;
    }
    return &t->result->rows[0];
}

static enum step_result litem_respond(struct sdk_request *t)
{
    const struct row *r = langfuse_item_found(t);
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
    return langfuse_item_find(t, t->params[0], litem_respond);
}

static enum step_result litem_drop(struct sdk_request *t)
{
    const struct row *r = langfuse_item_found(t);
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
    (void)item_update(&k->write.rows, r, &gone);
    buf_add_str(&k->response, "{\"message\":\"Dataset item successfully deleted\"}");
    return sdk_ingest(t, k);
}

static enum step_result langfuse_item_gone(struct sdk_request *t)
{
    return langfuse_item_find(t, t->params[0], litem_drop);
}

SDK_HANDLER(langfuse_datasets, SDK_NEEDS_NOTHING);
SDK_HANDLER(langfuse_dataset_new, SDK_NEEDS_NOTHING);
SDK_HANDLER(langfuse_dataset, SDK_NEEDS_NOTHING);
SDK_HANDLER(langfuse_item_new, SDK_NEEDS_STORE);
SDK_HANDLER(langfuse_items, SDK_NEEDS_STORE);
SDK_HANDLER(langfuse_item, SDK_NEEDS_STORE);
SDK_HANDLER(langfuse_item_gone, SDK_NEEDS_STORE);

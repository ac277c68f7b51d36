/* Portkey's feedback: a value for a trace, stored as a score. */
#include "node/endpoints/observability/sdk.h"

/* Returns false if the trace id or the numeric value is missing. */
static bool feedback_add(struct sdk_request *t, struct ingest *k, yyjson_val *one, const char *id)
{
    yyjson_val *value = yyjson_obj_get(one, "value");
    struct buf meta;
    struct jsonw w;
    struct row r;

    ingest_row_template(t->req, &r);
    r.kind = ROW_SCORE;
    r.at_us = r.seen_us;
    r.trace = sdk_text(t, one, "trace_id");
    r.name = SLICE("feedback");
    r.id = slice_str(id);
    r.model_asked = SLICE("NUMERIC");
    r.output =
        yyjson_is_raw(value) ? slice_of(yyjson_get_raw(value), yyjson_get_len(value)) : SLICE("");
    if (r.trace.n == 0 || r.output.n == 0) {
        return false;
    }
    buf_init(&meta, SDK_RESPONSE_BYTES_MAX);
    jsonw_init(&w, &meta);
    jsonw_obj(&w);
    sdk_write_raw(&w, "weight", sdk_value(t, one, "weight"), "1");
    sdk_write_raw(&w, "metadata", sdk_value(t, one, "metadata"), "{}");
    jsonw_obj_end(&w);
    r.meta = buf_slice(&meta);
    row_add(&k->write.rows, &r);
    buf_deinit(&meta);
    return true;
}

/* Accepts one item or a list. Each gets an id. */
static enum step_result portkey_feedback(struct sdk_request *t)
{
    yyjson_val *root, *one;
    struct ingest *k;
    struct jsonw w;
    yyjson_doc *doc;
    bool good = true;
    size_t n;

    if (!sdk_json(t, &doc)) {
        return STEP_REFUSED;
    }
    k = sdk_ingest_new(t);
    root = yyjson_doc_get_root(doc);
    n = yyjson_is_arr(root) ? yyjson_arr_size(root) : 1;
    one = yyjson_is_arr(root) ? yyjson_arr_get_first(root) : root;
    jsonw_init(&w, &k->response);
    jsonw_obj(&w);
    jsonw_kstr(&w, "status", "success");
    jsonw_kstr(&w, "message", "The feedback was saved.");
    jsonw_key(&w, "feedback_ids");
    jsonw_arr(&w);
    for (size_t i = 0; i < n && good; i++) {
        const char *id = arena_printf(t->req->arena, "%s-%zu", t->req->id, i);
        good = feedback_add(t, k, one, id);
        jsonw_str(&w, id);
        one = i + 1 < n ? unsafe_yyjson_get_next(one) : one;
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    yyjson_doc_free(doc);
    if (!good || n == 0) {
        ingest_free(k);
        return ingest_refuse(t->req, 400, "Feedback requires a trace_id and a numeric value.");
    }
    return sdk_ingest(t, k);
}

SDK_HANDLER(portkey_feedback, SDK_NEEDS_STORE);

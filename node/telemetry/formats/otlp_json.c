/* Reads an ExportTraceServiceRequest in JSON: names in camel case, ids in hexadecimal, and 64-bit
 * integers as strings or numbers. */
#include <string.h>

#include "base/json.h"
#include "node/telemetry/formats/span.h"

#define VALUE_BYTES_MAX SPAN_JSON_BYTES_MAX

static uint64_t otlp_u64(yyjson_val *v)
{
    struct slice text =
        yyjson_is_raw(v) ? slice_of(yyjson_get_raw(v), yyjson_get_len(v)) : json_slice(v);
    uint64_t n = 0;

    (void)scan_u64(text, UINT64_MAX, &n);
    return n;
}

static void otlp_any(yyjson_val *v, unsigned depth, struct jsonw *w);

static void otlp_list(yyjson_val *values, bool is_map, unsigned depth, struct jsonw *w)
{
    yyjson_val *one;
    size_t i, n;

    if (is_map) {
        jsonw_obj(w);
    } else {
        jsonw_arr(w);
    }
    yyjson_arr_foreach(values, i, n, one)
    {
        if (is_map) {
            jsonw_key_slice(w, json_slice(yyjson_obj_get(one, "key")));
        }
        otlp_any(is_map ? yyjson_obj_get(one, "value") : one, depth, w);
    }
    if (is_map) {
        jsonw_obj_end(w);
    } else {
        jsonw_arr_end(w);
    }
}

/* Writes a number or boolean. Integers may arrive as strings. */
static void otlp_plain(yyjson_val *v, struct jsonw *w)
{
    struct slice text = json_slice(v);
    int64_t n;

    if (yyjson_is_raw(v)) {
        jsonw_raw(w, slice_of(yyjson_get_raw(v), yyjson_get_len(v)));
    } else if (yyjson_is_bool(v)) {
        jsonw_bool(w, yyjson_get_bool(v));
    } else if (yyjson_is_str(v) && scan_i64(text, INT64_MIN, INT64_MAX, &n) == 0) {
        jsonw_i64(w, n);
    } else {
        jsonw_null(w);
    }
}

static void otlp_any(yyjson_val *v, unsigned depth, struct jsonw *w)
{
    yyjson_val *list = yyjson_obj_get(v, "arrayValue"), *map = yyjson_obj_get(v, "kvlistValue");
    yyjson_val *text = yyjson_obj_get(v, "stringValue"), *bytes = yyjson_obj_get(v, "bytesValue");
    yyjson_obj_iter it;

    if (depth == 0 || !yyjson_is_obj(v) || yyjson_obj_size(v) == 0) {
        jsonw_null(w);
    } else if (text != NULL || bytes != NULL) {
        jsonw_slice(w, json_slice(text != NULL ? text : bytes));
    } else if (list != NULL || map != NULL) {
        otlp_list(yyjson_obj_get(list != NULL ? list : map, "values"), map != NULL, depth - 1, w);
    } else {
        it = yyjson_obj_iter_with(v); /* It is intValue, doubleValue or boolValue. */
        otlp_plain(yyjson_obj_iter_get_val(yyjson_obj_iter_next(&it)), w);
    }
}

static void otlp_attrs(struct spans *s, struct span *span, yyjson_val *attrs)
{
    yyjson_val *one, *value, *text;
    struct jsonw w;
    struct buf b;
    size_t i, n;

    yyjson_arr_foreach(attrs, i, n, one)
    {
        struct slice key = json_slice(yyjson_obj_get(one, "key"));
        value = yyjson_obj_get(one, "value");
        text = yyjson_obj_get(value, "stringValue");
        if (text != NULL) {
            span_add_attr(span, key, json_slice(text), false);
            continue;
        }
        buf_init(&b, VALUE_BYTES_MAX);
        jsonw_init(&w, &b);
        otlp_any(value, SPAN_DEPTH_MAX, &w);
        span->n_dropped += b.full;
        if (!b.full) {
            span_add_attr(span, key, arena_slice(&s->arena, buf_slice(&b)), true);
        }
        buf_deinit(&b);
    }
}

/* Returns the last exception, which is in the metadata too. */
static yyjson_val *otlp_events(struct spans *s, yyjson_val *events)
{
    yyjson_val *one, *last = NULL;
    size_t i, n;

    yyjson_arr_foreach(events, i, n, one)
    {
        yyjson_val *name = yyjson_obj_get(one, "name");
        span_init(s->part);
        otlp_attrs(s, s->part, yyjson_obj_get(one, "attributes"));
        spans_add_event(s, json_slice(name), otlp_u64(yyjson_obj_get(one, "timeUnixNano")));
        last = yyjson_equals_str(name, "exception") ? one : last;
    }
    return last;
}

/* Lowercases a hexadecimal id, to match those from protobuf and traceparent. */
static struct slice otlp_hex(struct spans *s, yyjson_val *span, const char *key)
{
    struct slice id = json_slice(yyjson_obj_get(span, key));
    char *lower;

    if (id.n == 0 || strspn(id.p, "0123456789abcdefABCDEF") != id.n) {
        return id;
    }
    lower = arena_dup(&s->arena, id.p, id.n);
    for (size_t i = 0; i < id.n; i++) {
        lower[i] = (char)(lower[i] | 0x20);
    }
    return slice_of(lower, id.n);
}

static void otlp_links(struct spans *s, yyjson_val *links)
{
    yyjson_val *one;
    size_t i, n;

    yyjson_arr_foreach(links, i, n, one)
    {
        span_init(s->part);
        otlp_attrs(s, s->part, yyjson_obj_get(one, "attributes"));
        spans_add_link(s, otlp_hex(s, one, "traceId"), otlp_hex(s, one, "spanId"));
    }
}

static void otlp_json_span(struct spans *s, yyjson_val *v)
{
    struct span *span = s->span;
    yyjson_val *status = yyjson_obj_get(v, "status");
    yyjson_val *code = yyjson_obj_get(status, "code");

    span_init(span);
    span->trace = otlp_hex(s, v, "traceId");
    span->id = otlp_hex(s, v, "spanId");
    span->parent = otlp_hex(s, v, "parentSpanId");
    span->name = json_slice(yyjson_obj_get(v, "name"));
    span->begin_ns = otlp_u64(yyjson_obj_get(v, "startTimeUnixNano"));
    span->end_ns = otlp_u64(yyjson_obj_get(v, "endTimeUnixNano"));
    span->message = json_slice(yyjson_obj_get(status, "message"));
    span->failed = otlp_u64(code) == 2 || slice_eq(json_slice(code), SLICE("STATUS_CODE_ERROR"));
    span->ok = otlp_u64(code) == 1 || slice_eq(json_slice(code), SLICE("STATUS_CODE_OK"));
    otlp_attrs(s, span, yyjson_obj_get(v, "attributes"));
    otlp_attrs(s, span, yyjson_obj_get(otlp_events(s, yyjson_obj_get(v, "events")), "attributes"));
    otlp_links(s, yyjson_obj_get(v, "links"));
    spans_add(s, span);
}

static void otlp_scopes(struct spans *s, yyjson_val *scopes)
{
    yyjson_val *scope, *one;
    size_t i, n, k, m;

    yyjson_arr_foreach(scopes, i, n, scope)
    {
        s->scope = json_slice(yyjson_obj_get(yyjson_obj_get(scope, "scope"), "name"));
        s->scope_version = json_slice(yyjson_obj_get(yyjson_obj_get(scope, "scope"), "version"));
        yyjson_arr_foreach(yyjson_obj_get(scope, "spans"), k, m, one)
        {
            otlp_json_span(s, one);
        }
    }
}

int otlp_read_json(struct spans *s, struct slice body, struct errmsg *err)
{
    yyjson_val *all, *one;
    yyjson_doc *doc;
    size_t i, n;
    int rv = json_parse_raw_numbers(body, &doc, err);

    if (rv != 0) {
        return rv;
    }
    all = yyjson_obj_get(yyjson_doc_get_root(doc), "resourceSpans");
    if (!yyjson_is_arr(all)) {
        errmsg_set(err, "expected an object with resourceSpans");
        rv = Q_EPROTO;
    }
    yyjson_arr_foreach(all, i, n, one)
    {
        span_init(s->resource);
        otlp_attrs(s, s->resource, yyjson_obj_get(yyjson_obj_get(one, "resource"), "attributes"));
        otlp_scopes(s, yyjson_obj_get(one, "scopeSpans"));
    }
    yyjson_doc_free(doc);
    return rv;
}

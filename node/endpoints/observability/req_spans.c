/* Applications tell of themselves: OpenTelemetry's traces, logs and metrics by HTTP or gRPC, which
 * is also how the SDKs of Langfuse, Phoenix and Traceloop send theirs. Whoever has a key may; what
 * comes is its team's.
 *
 *   auth -> spans: the body is whole -> rows -> on this disk and with another node -> 200
 *
 * Exporters send a batch again at 503 only, and lose it at any other refusal. */
#include "base/http/gunzip.h"
#include "base/json.h"
#include "node/endpoints/observability/req_keep.h"
#include "node/telemetry/formats/grpc.h"
#include "node/telemetry/formats/otlp.h"

#define SPANS_PLAIN_MAX (32u << 20)
#define SPANS_GRPC      "/opentelemetry.proto.collector."

static const struct {
    const char *path;
    otlp_item_fn item;
} spans_paths[] = {
    {"/v1/traces", otlp_span},
    {"/api/public/otel/v1/traces", otlp_span},
    {"/v1/metrics", otlp_metric},
    {"/api/public/otel/v1/metrics", otlp_metric},
    {"/v1/logs", otlp_log},
    {SPANS_GRPC "trace.v1.TraceService/Export", otlp_span},
    {SPANS_GRPC "metrics.v1.MetricsService/Export", otlp_metric},
    {SPANS_GRPC "logs.v1.LogsService/Export", otlp_log},
};

/* What reads the signal of @path; NULL: it is none of OTLP's. */
static otlp_item_fn spans_find(struct slice path)
{
    for (size_t i = 0; i < ARRAY_LEN(spans_paths); i++) {
        if (slice_eq(path, slice_str(spans_paths[i].path))) {
            return spans_paths[i].item;
        }
    }
    return NULL;
}

bool req_is_spans(struct slice path)
{
    return spans_find(path) != NULL;
}

/* --- answers --- */

static void spans_json(const struct req_keep *k, struct buf *out)
{
    struct jsonw w;

    jsonw_init(&w, out);
    jsonw_obj(&w);
    if (k->why != NULL) {
        jsonw_key(&w, "partialSuccess");
        jsonw_obj(&w);
        if (k->n_refused > 0) {
            bool logs = spans_find(exchange_request(k->req->exchange)->path) == otlp_log;
            jsonw_ku64(&w, logs ? "rejectedLogRecords" : "rejectedSpans", k->n_refused);
        }
        jsonw_kstr(&w, "errorMessage", k->why);
        jsonw_obj_end(&w);
    }
    jsonw_obj_end(&w);
}

/* ExportTraceServiceResponse{partial_success = 1 {rejected_spans = 1, error_message = 2}} */
static void spans_proto(const struct req_keep *k, struct buf *out)
{
    struct buf part;

    if (k->why == NULL) {
        return;
    }
    buf_init(&part, 4096);
    buf_add_u8(&part, 0x08);
    proto_add_varint(&part, k->n_refused);
    proto_add_bytes(&part, 2, slice_str(k->why));
    proto_add_bytes(out, 1, buf_slice(&part));
    buf_deinit(&part);
}

static enum step_next spans_answer(struct req *r, const struct req_keep *k, bool is_json)
{
    struct chunkq body;
    struct headers h;
    struct buf out;

    buf_init(&out, 8192);
    (is_json ? spans_json : spans_proto)(k, &out);
    if (req_is_grpc(r)) {
        req_grpc_answer(r, 200, NULL, buf_slice(&out));
        buf_deinit(&out);
        return STEP_ANSWERED;
    }
    headers_init(&h, r->arena);
    headers_add_static(&h, SLICE("content-type"),
                       is_json ? SLICE("application/json") : SLICE("application/x-protobuf"));
    chunkq_init(&body);
    chunkq_add_copy(&body, out.p, out.n);
    (void)req_answer(r, 200, &h, &body);
    chunkq_deinit(&body);
    buf_deinit(&out);
    return STEP_ANSWERED;
}

static enum step_next spans_kept(struct req *r, struct req_keep *k)
{
    return spans_answer(r, k, k->is_json);
}

/* --- a batch --- */

static enum step_next spans_read(struct req *r, struct slice body, bool is_json)
{
    struct req_keep *k = req_keep_new(r, spans_kept);
    struct errmsg err = {{0}};
    struct spans spans;
    struct row like;
    int rv;

    req_row_like(r, &like);
    spans_begin(&spans, &k->keep.rows, &like);
    rv = otlp_read_signal(&spans, spans_find(exchange_request(r->exchange)->path), body, is_json,
                          &err);
    k->is_json = is_json;
    k->n_refused = spans.n_refused;
    k->why = spans_problems(&spans, r->arena);
    spans_end(&spans);
    if (rv != 0) {
        req_keep_free(k);
        return req_keep_refuse(r, 400,
                               arena_printf(r->arena, "The body is no OTLP in %s%s%s.",
                                            is_json ? "JSON" : "protobuf", err.text[0] ? ": " : "",
                                            err.text));
    }
    if (k->why != NULL) {
        req_keep_tell(r, k->why);
    }
    if (spans.n == 0) {
        (void)spans_kept(r, k);
        req_keep_free(k);
        return STEP_ANSWERED;
    }
    return req_keep_wait(r, k);
}

/* Whether @body, which becomes that of a call by gRPC, is packed. Q_EPROTO: it is no such call. */
static int spans_unwrap(struct req *r, struct slice *body, bool *ret_packed)
{
    const struct headers *h = &exchange_request(r->exchange)->headers;
    struct slice coding = headers_get(h, req_is_grpc(r) ? "grpc-encoding" : "content-encoding");
    bool packed = coding.n > 0 && !slice_ieq(coding, SLICE("identity")), marked = true;
    int rv = req_is_grpc(r) ? grpc_read(*body, body, &marked) : 0;

    *ret_packed = packed && marked;
    return rv;
}

static enum step_next spans_take(struct req *r, bool is_json)
{
    struct buf whole, plain;
    enum step_next next;
    struct slice body;
    bool packed = false;
    int rv;

    req_body_flat(r, &whole);
    buf_init(&plain, SPANS_PLAIN_MAX);
    body = buf_slice(&whole);
    rv = spans_unwrap(r, &body, &packed);
    rv = rv == 0 && packed ? gunzip(body, &plain) : rv;
    if (rv == 0 && is_json) {
        struct buf *json = packed ? &plain : &whole;
        json_mend_surrogates(json->p, json->n);
    }
    next = rv == Q_ETOOBIG ? req_keep_refuse(r, 413, "A batch is at most 32 MiB when unpacked.")
           : rv != 0 ? req_keep_refuse(r, 400, "The body is not what its encoding says: gzip.")
                     : spans_read(r, packed ? buf_slice(&plain) : body, is_json);
    buf_deinit(&whole);
    buf_deinit(&plain);
    return next;
}

enum step_next req_spans(struct req *r)
{
    const struct exchange_request *q = exchange_request(r->exchange);
    struct slice type = headers_get(&q->headers, "content-type");
    bool is_json = slice_search(type, SLICE("json")) < type.n;
    enum step_next next;

    if (!r->tells || !req_is_spans(q->path)) {
        return STEP_ON;
    }
    next = req_keep_body(r, SPANS_PLAIN_MAX);
    if (next != STEP_ON) {
        return next;
    }
    if (r->worker->rows.to == NULL) {
        return req_fail(r, 404, "invalid_request",
                        "This node keeps no records: records.size is 0.");
    }
    return spans_take(r, is_json);
}

/* OpenTelemetry's traces, logs and metrics, over HTTP or gRPC. The SDKs of Langfuse, Phoenix and
 * Traceloop send their spans this way too. Any key may send, and the data belongs to its team.
 *
 * Exporters retry a batch after a 503 only; any other error loses it. */
#include "node/telemetry/formats/otlp.h"

#include "base/http/gunzip.h"
#include "base/json.h"
#include "node/endpoints/observability/ingest.h"
#include "node/endpoints/observability/otlp_grpc.h"
#include "node/telemetry/formats/grpc.h"

#define OTLP_BYTES_MAX (32u << 20) /* After decompression. */

/* The handler's data: which of the three signals it reads. */
struct otlp_signal {
    otlp_item_fn read_item;
};

struct otlp_request {
    struct ingest *pending;
};

static otlp_item_fn otlp_reader(const struct req *r)
{
    return ((const struct otlp_signal *)r->endpoint->handler->data)->read_item;
}

/* --- responses --- */

static void otlp_response_json(const struct ingest *k, struct buf *out)
{
    struct jsonw w;

    jsonw_init(&w, out);
    jsonw_obj(&w);
    if (k->why != NULL) {
        jsonw_key(&w, "partialSuccess");
        jsonw_obj(&w);
        if (k->n_refused > 0) {
            bool logs = otlp_reader(k->req) == otlp_log;
            jsonw_ku64(&w, logs ? "rejectedLogRecords" : "rejectedSpans", k->n_refused);
        }
        jsonw_kstr(&w, "errorMessage", k->why);
        jsonw_obj_end(&w);
    }
    jsonw_obj_end(&w);
}

/* Writes ExportTraceServiceResponse{partial_success = 1 {rejected_spans = 1, error_message =
 * 2}}. */
static void otlp_response_proto(const struct ingest *k, struct buf *out)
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

static enum step_result otlp_respond(struct req *r, const struct ingest *k, bool is_json)
{
    struct chunkq body;
    struct headers h;
    struct buf out;

    buf_init(&out, 8192);
    (is_json ? otlp_response_json : otlp_response_proto)(k, &out);
    if (otlp_is_grpc(r)) {
        otlp_grpc_respond(r, 200, NULL, buf_slice(&out));
        buf_deinit(&out);
        return STEP_RESPONDED;
    }
    headers_init(&h, r->arena);
    headers_add_static(&h, SLICE("content-type"),
                       is_json ? SLICE("application/json") : SLICE("application/x-protobuf"));
    chunkq_init(&body);
    chunkq_add_copy(&body, out.p, out.n);
    (void)req_respond(r, 200, &h, &body);
    chunkq_deinit(&body);
    buf_deinit(&out);
    return STEP_RESPONDED;
}

static enum step_result otlp_on_stored(struct req *r, struct ingest *k)
{
    return otlp_respond(r, k, k->is_json);
}

/* --- a batch --- */

static enum step_result otlp_ingest(struct req *r, struct slice body, bool is_json)
{
    struct ingest *k = ingest_new(r, otlp_on_stored);
    struct otlp_request *q = r->ctx = arena_zalloc(r->arena, sizeof *q);
    struct errmsg err = {{0}};
    struct spans spans;
    struct row like;
    int rv;

    ingest_row_template(r, &like);
    spans_begin(&spans, &k->write.rows, &like);
    rv = otlp_read_signal(&spans, otlp_reader(r), body, is_json, &err);
    k->is_json = is_json;
    k->n_refused = spans.n_refused;
    k->why = spans_problems(&spans, r->arena);
    spans_end(&spans);
    if (rv != 0) {
        ingest_free(k);
        return ingest_refuse(r, 400,
                             arena_printf(r->arena, "The body is not valid OTLP %s%s%s.",
                                          is_json ? "JSON" : "protobuf", err.text[0] ? ": " : "",
                                          err.text));
    }
    if (k->why != NULL) {
        ingest_report(r, k->why);
    }
    if (spans.n == 0) {
        (void)otlp_on_stored(r, k);
        ingest_free(k);
        return STEP_RESPONDED;
    }
    return ingest_submit(r, k, &q->pending);
}

/* Removes gRPC's framing from @body, and reports whether it is compressed. Returns Q_EPROTO if the
 * framing is invalid. */
static int otlp_unwrap(struct req *r, struct slice *body, bool *ret_compressed)
{
    const struct headers *h = &exchange_request(r->exchange)->headers;
    struct slice coding = headers_get(h, otlp_is_grpc(r) ? "grpc-encoding" : "content-encoding");
    bool packed = coding.n > 0 && !slice_ieq(coding, SLICE("identity")), marked = true;
    int rv = otlp_is_grpc(r) ? grpc_read(*body, body, &marked) : 0;

    *ret_compressed = packed && marked;
    return rv;
}

static enum step_result otlp_decompress(struct req *r, bool is_json)
{
    struct buf whole, inflated;
    enum step_result next;
    struct slice body;
    bool packed = false;
    int rv;

    req_body_copy(r, &whole);
    buf_init(&inflated, OTLP_BYTES_MAX);
    body = buf_slice(&whole);
    rv = otlp_unwrap(r, &body, &packed);
    rv = rv == 0 && packed ? gunzip(body, &inflated) : rv;
    if (rv == 0 && is_json) {
        struct buf *json = packed ? &inflated : &whole;
        json_mend_surrogates(json->p, json->n);
    }
    next = rv == Q_ETOOBIG
               ? ingest_refuse(r, 413,
                               "The batch exceeds 32 MiB when decompressed. Send smaller batches.")
           : rv != 0
               ? ingest_refuse(r, 400, "The body is not valid gzip, although its encoding says so.")
               : otlp_ingest(r, packed ? buf_slice(&inflated) : body, is_json);
    buf_deinit(&whole);
    buf_deinit(&inflated);
    return next;
}

static enum step_result otlp_run(struct req *r)
{
    struct slice type = headers_get(&exchange_request(r->exchange)->headers, "content-type");

    if (r->worker->rows.to == NULL) {
        return req_fail(r, 404, "invalid_request",
                        "Telemetry storage is disabled on this node: records.size is 0.");
    }
    return otlp_decompress(r, slice_search(type, SLICE("json")) < type.n);
}

static void otlp_cancel(struct req *r)
{
    ingest_cancel(((struct otlp_request *)r->ctx)->pending);
}

#define OTLP_HANDLER(item)                                                                      \
    {                                                                                           \
        .basic_auth = true, .unlogged = true, .data = &(const struct otlp_signal){item},        \
        .run = otlp_run, .refuse_body = ingest_refuse_body, .send_error = otlp_grpc_send_error, \
        .cancel = otlp_cancel                                                                   \
    }

const struct handler otlp_traces_handler = OTLP_HANDLER(otlp_span);
const struct handler otlp_metrics_handler = OTLP_HANDLER(otlp_metric);
const struct handler otlp_logs_handler = OTLP_HANDLER(otlp_log);

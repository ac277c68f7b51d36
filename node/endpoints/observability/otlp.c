/* OpenTelemetry's traces, logs and metrics, over HTTP or gRPC. The SDKs of Langfuse, Phoenix and
 * Traceloop send their spans this way too. Any key may send, and the data belongs to its team.
 *
 * All exporters retry a batch after a 503, and some after a 429. Any other error loses it. */
#include "node/telemetry/formats/otlp.h"

#include "base/json.h"
#include "node/endpoints/observability/intake.h"
#include "node/endpoints/observability/otlp_grpc.h"

/* The handler's data: which of the three signals it reads. */
struct otlp_signal {
    otlp_item_fn read_item;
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

static void otlp_ingest(struct intake *in)
{
    const struct otlp_signal *signal = in->data;
    struct errmsg err = {{0}};
    struct spans spans;

    intake_spans_begin(in, &spans);
    if (otlp_read_signal(&spans, signal->read_item, in->body, in->is_json, &err) != 0) {
        intake_refuse(in, 400, "The body is not valid OTLP %s%s%s.",
                      in->is_json ? "JSON" : "protobuf", err.text[0] ? ": " : "", err.text);
    }
    intake_spans_end(in, &spans);
}

static enum step_result otlp_run(struct req *r)
{
    const struct headers *h = &exchange_request(r->exchange)->headers;
    struct slice coding = headers_get(h, otlp_is_grpc(r) ? "grpc-encoding" : "content-encoding");
    struct slice type = headers_get(h, "content-type");
    struct intake *in = intake_new(r, otlp_on_stored);

    in->read = otlp_ingest;
    in->data = r->endpoint->handler->data;
    in->is_grpc = otlp_is_grpc(r);
    if (coding.n > 0 && !slice_ieq(coding, SLICE("identity"))) {
        in->coding = arena_slice(&in->arena, coding);
    }
    in->is_json = in->ingest->is_json = slice_search(type, SLICE("json")) < type.n;
    r->ctx = arena_zalloc(r->arena, sizeof(struct intake_pending));
    return intake_run(in, r->ctx);
}

static void otlp_cancel(struct req *r)
{
    intake_cancel(r->ctx);
}

#define OTLP_HANDLER(item)                      \
    {.basic_auth = true,                        \
     .unlogged = true,                          \
     .data = &(const struct otlp_signal){item}, \
     .check = intake_check,                     \
     .run = otlp_run,                           \
     .refuse_body = ingest_refuse_body,         \
     .send_error = otlp_grpc_send_error,        \
     .cancel = otlp_cancel}

const struct handler otlp_traces_handler = OTLP_HANDLER(otlp_span);
const struct handler otlp_metrics_handler = OTLP_HANDLER(otlp_metric);
const struct handler otlp_logs_handler = OTLP_HANDLER(otlp_log);

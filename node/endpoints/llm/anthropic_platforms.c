/* The Messages API at the paths of Bedrock and Vertex AI, for clients that are set up for those
 * platforms. A request becomes an ordinary one before any policy sees it, so any provider can serve
 * it. */
#include "base/crypto.h"
#include "base/http/sse.h"
#include "base/jsonw.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/text/percent.h"
#include "node/endpoints/llm/llm.h"
#include "node/llm/provider/provider_util.h"
#include "node/pipeline/request/offload/borrow.h"

#define BETAS_BYTES_MAX 4096

/* --- the request --- */

/* Bedrock has the beta features in the body, where other providers expect a header. */
static void platform_move_betas(struct req *r, yyjson_val *betas)
{
    struct buf header;
    yyjson_val *beta;
    size_t i, n;

    buf_init(&header, BETAS_BYTES_MAX);
    yyjson_arr_foreach(betas, i, n, beta)
    {
        buf_add_str(&header, i > 0 ? "," : "");
        buf_add_slice(&header, percent_encode_copy(r->arena, json_slice(beta), PERCENT_UNRESERVED));
    }
    if (header.n > 0) {
        exchange_set_header(r->exchange, "anthropic-beta",
                            arena_slice(r->arena, buf_slice(&header)));
    }
    buf_deinit(&header);
}

/* @model replaces the body's unless it is empty. @streams: the path asks for a stream. */
static enum step_result platform_parse(struct call *call, struct slice model, bool streams)
{
    struct req *r = call->req;
    yyjson_doc *doc = NULL;
    yyjson_mut_doc *edited;
    yyjson_mut_val *body;
    const struct chat_facts *unused;
    struct body_edit e;
    size_t n = 0;
    char *text;

    (void)chat_scan_end(call->scan, &unused); /* It completes the index even without a model. */
    if (json_parse_loose_raw(body_edit_begin(&e, req_body(r), BODY_SETTINGS), &doc) != 0) {
        body_edit_deinit(&e);
        return req_fail(r, 400, "invalid_request", "The request body is not a JSON object.");
    }
    platform_move_betas(r, yyjson_obj_get(yyjson_doc_get_root(doc), "anthropic_beta"));
    edited = yyjson_doc_mut_copy(doc, NULL);
    body = yyjson_mut_doc_get_root(edited);
    (void)yyjson_mut_obj_remove_key(body, "anthropic_version");
    (void)yyjson_mut_obj_remove_key(body, "anthropic_beta");
    if (model.n > 0) {
        model = percent_decode(r->arena, model);
        (void)yyjson_mut_obj_remove_key(body, "model");
        (void)yyjson_mut_obj_remove_key(body, "stream");
        (void)yyjson_mut_obj_add_strn(edited, body, "model", model.p, model.n);
        (void)yyjson_mut_obj_add_bool(edited, body, "stream", streams);
    }
    text = yyjson_mut_write(edited, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &n);
    buf_add(&e.out, text, n);
    mem_free(text);
    yyjson_mut_doc_free(edited);
    yyjson_doc_free(doc);
    return call_edit_end(call, &e, true) ? STEP_NEXT : STEP_REFUSED;
}

/* --- Vertex AI --- */

static enum step_result vertex_edit(struct req *r)
{
    return platform_parse(
        call_of(r), r->params[2],
        slice_ends(exchange_request(r->exchange)->path, SLICE(":streamRawPredict")));
}

static enum step_result vertex_parse(struct call *call)
{
    return borrow_step(call->req, call->req->body.data.n_bytes, vertex_edit, req_resume);
}

static const struct call_api vertex_api = {.parse = vertex_parse};

const struct handler vertex_messages_handler = CALL_HANDLER(DIALECT_ANTHROPIC, &vertex_api);

static const struct call_api vertex_count_api = {.output = CALL_OUTPUT_TOKEN_COUNT,
                                                 .reserves_nothing = true,
                                                 .parse = vertex_parse,
                                                 .respond_locally = llm_estimate_tokens,
                                                 .on_error = llm_estimate_after_error};

const struct handler vertex_count_handler = CALL_HANDLER(DIALECT_ANTHROPIC, &vertex_count_api);

/* --- Bedrock --- */

static enum step_result bedrock_edit(struct req *r)
{
    return platform_parse(call_of(r), r->params[0], call_of(r)->api->encode_stream != NULL);
}

static enum step_result bedrock_parse(struct call *call)
{
    return borrow_step(call->req, call->req->body.data.n_bytes, bedrock_edit, req_resume);
}

static const struct call_api bedrock_api = {.parse = bedrock_parse};

const struct handler bedrock_messages_handler = CALL_HANDLER(DIALECT_ANTHROPIC, &bedrock_api);

static void bedrock_add_u32(struct buf *out, size_t v)
{
    for (int shift = 24; shift >= 0; shift -= 8) {
        buf_add_u8(out, (uint8_t)(v >> shift));
    }
}

/* Adds an event to the queue @arg as a frame (base/http/frames.h). Bedrock has no pings. */
static void bedrock_on_event(void *arg, const struct sse_event *e)
{
    static const char headers[] = "\013:event-type\7\0\005chunk"
                                  "\015:content-type\7\0\020application/json"
                                  "\015:message-type\7\0\005event";
    struct buf payload, frame;
    struct jsonw w;

    if (e->is_comment || slice_eq(e->event, SLICE("ping"))) {
        return;
    }
    buf_init(&payload, INT32_MAX);
    jsonw_init_obj(&w, &payload);
    jsonw_key(&w, "bytes");
    jsonw_base64(&w, "", e->data);
    jsonw_obj_end(&w);
    buf_init(&frame, INT32_MAX);
    bedrock_add_u32(&frame, 4 * sizeof(uint32_t) + sizeof headers - 1 + payload.n);
    bedrock_add_u32(&frame, sizeof headers - 1);
    bedrock_add_u32(&frame, crypto_crc32(buf_slice(&frame)));
    buf_add(&frame, headers, sizeof headers - 1);
    buf_add_slice(&frame, buf_slice(&payload));
    bedrock_add_u32(&frame, crypto_crc32(buf_slice(&frame)));
    chunkq_add_copy(arg, frame.p, frame.n);
    buf_deinit(&frame);
    buf_deinit(&payload);
}

static void bedrock_encode(struct call *call, struct chunkq *piece, bool end)
{
    struct chunkq frames;

    (void)end;
    if (call->api_state == NULL) {
        call->api_state = arena_alloc(call->req->arena, sizeof(struct sse));
        sse_init(call->api_state, UPSTREAM_JSON_BYTES_MAX);
    }
    chunkq_init(&frames);
    for (const struct chunk *c = piece->first; c != NULL; c = c->next) {
        (void)sse_feed(call->api_state, c->p, c->n, bedrock_on_event, &frames);
    }
    chunkq_consume(piece, piece->n_bytes);
    chunkq_move(piece, &frames);
}

static const struct call_api bedrock_stream_api = {.parse = bedrock_parse,
                                                   .encode_stream = bedrock_encode,
                                                   .stream_type =
                                                       "application/vnd.amazon.eventstream"};

static void bedrock_end(struct req *r)
{
    if (call_of(r)->api_state != NULL) {
        sse_deinit(call_of(r)->api_state);
    }
    call_end(r);
}

/* It has no on_wait(), because a keep-alive would corrupt the binary stream. */
const struct handler bedrock_stream_handler = {.has_dialect = true,
                                               .dialect = DIALECT_ANTHROPIC,
                                               .data = &bedrock_stream_api,
                                               .run = call_start,
                                               .send_error = call_send_error,
                                               .headers = call_headers,
                                               .end = bedrock_end};

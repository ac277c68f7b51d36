/* The provider for Amazon Bedrock. The base URL is a regional endpoint such as
 * https://bedrock-runtime.us-east-1.amazonaws.com, and the credential is sent as a bearer token. */
#include "base/body/body.h"
#include "base/crypto.h"
#include "base/jsonw.h"
#include "base/limits.h"
#include "base/text/percent.h"
#include "node/llm/provider/provider.h"
#include "node/llm/provider/provider_util.h"

static void provider_bedrock_headers(struct headers *out, struct slice credential,
                                     const struct headers *client, bool stream)
{
    provider_forward_headers(out, client, false);
    if (stream) {
        headers_set(out, "accept", SLICE("application/vnd.amazon.eventstream"));
    }
    if (credential.n > 0) {
        char *value = arena_printf(out->arena, "Bearer %.*s", SLICE_FMT(credential));
        headers_add_static(out, SLICE("authorization"), slice_str(value));
    }
}

static char *provider_bedrock_target(struct arena *a, struct slice base, struct slice model,
                                     bool stream, const char *method)
{
    return arena_printf(a, "%.*s/model/%.*s/%s", SLICE_FMT(base),
                        SLICE_FMT(percent_encode_copy(a, model, PERCENT_UNRESERVED)),
                        method != NULL ? method
                        : stream       ? "converse-stream"
                                       : "converse");
}

/* Valid JSON has line breaks only between tokens, so they can become spaces. */
static void provider_bedrock_line(struct slice json, struct buf *out)
{
    for (size_t i = 0; i < json.n; i++) {
        char c = json.p[i];
        buf_add_u8(out, (uint8_t)(c == '\n' || c == '\r' ? ' ' : c));
    }
}

/* InvokeModel wraps each of the model's own events as {"bytes": base64}. */
static void provider_bedrock_chunk(struct slice payload, struct buf *out)
{
    yyjson_doc *doc = NULL;
    char space[128];
    struct buf event;

    buf_init(&event, UPSTREAM_JSON_BYTES_MAX);
    if (json_parse_loose(payload, &doc) == 0 &&
        base64_decode(json_slice(yyjson_obj_get(yyjson_doc_get_root(doc), "bytes")), &event) == 0 &&
        body_type(body_of_text(buf_slice(&event))) == BODY_OBJECT) {
        const struct slice type =
            body_string_in(body_get(body_of_text(buf_slice(&event)), "type"), space, sizeof space);
        if (header_name_ok(type)) {
            buf_printf(out, "event: %.*s\n", SLICE_FMT(type));
        }
        buf_add_str(out, "data: ");
        provider_bedrock_line(buf_slice(&event), out);
        buf_add_str(out, "\n\n");
    }
    yyjson_doc_free(doc);
    buf_deinit(&event);
}

/* Converts one binary frame to one server-sent event, the only framing that later stages read. */
static void provider_bedrock_event(void *arg, const struct frame *f)
{
    struct buf *out = arg;
    struct jsonw w;

    if (f->kind == FRAME_EVENT && slice_eq(f->type, SLICE("chunk"))) {
        provider_bedrock_chunk(f->payload, out);
        return;
    }
    buf_printf(out, "event: %.*s\ndata: ", SLICE_FMT(f->type));
    if (f->kind == FRAME_ERROR) {
        jsonw_init(&w, out);
        jsonw_obj(&w);
        jsonw_key(&w, "error");
        jsonw_obj(&w);
        jsonw_kslice(&w, "message", f->text);
        jsonw_obj_end(&w);
        jsonw_obj_end(&w);
    } else if (f->kind == FRAME_EXCEPTION) {
        jsonw_init_obj(&w, out);
        jsonw_key(&w, "error");
        provider_bedrock_line(f->payload, out);
        jsonw_obj_end(&w);
    } else {
        provider_bedrock_line(f->payload, out);
    }
    buf_add_str(out, "\n\n");
}

int provider_bedrock_events(struct frames *f, struct slice bytes, struct buf *out)
{
    int rv = frames_feed(f, bytes.p, bytes.n, provider_bedrock_event, out);

    return out->full ? Q_EPROTO : rv;
}

const struct provider provider_bedrock = {
    .name = "bedrock",
    .dialect = DIALECT_BEDROCK,
    .target = provider_bedrock_target,
    .count_path = "count-tokens",
    .embed_path = "invoke",
    .max_output_field = "maxTokens",
    .headers = provider_bedrock_headers,
};

/* gRPC's way of answering: always 200, and how it went stands behind the body. */
#include <stdio.h>

#include "node/pipeline/request/req.h"
#include "node/telemetry/formats/grpc.h"

#define GRPC_MESSAGE_BYTES 1024

bool req_is_grpc(const struct req *r)
{
    return r->tells && r->exchange != NULL &&
           slice_starts(headers_get(&exchange_request(r->exchange)->headers, "content-type"),
                        SLICE("application/grpc"));
}

/* As gRPC escapes it. */
static void rgrpc_escape(const char *text, char *out, size_t cap)
{
    size_t n = 0;

    for (; *text != 0 && n + 4 < cap; text++) {
        if (*text >= ' ' && *text <= '~' && *text != '%') {
            out[n++] = *text;
        } else {
            n += (size_t)snprintf(out + n, 4, "%%%02X", (unsigned)(unsigned char)*text);
        }
    }
    out[n] = 0;
}

void req_grpc_answer(struct req *r, int http, const char *why, struct slice message)
{
    char text[GRPC_MESSAGE_BYTES];
    struct headers h, trailers;
    struct chunkq body;
    struct buf b;

    r->answered = true;
    r->record->status = http;
    headers_init(&h, r->arena);
    headers_init(&trailers, r->arena);
    headers_add_static(&h, SLICE("content-type"), SLICE("application/grpc"));
    headers_add_str(&trailers, "grpc-status", arena_u64(r->arena, grpc_status(http)));
    if (why != NULL) {
        rgrpc_escape(why, text, sizeof text);
        headers_add_str(&trailers, "grpc-message", text);
    }
    chunkq_init(&body);
    if (http == 200) {
        buf_init(&b, message.n + 16);
        grpc_write(message, &b);
        chunkq_add_copy(&body, b.p, b.n);
        buf_deinit(&b);
    }
    exchange_respond(r->exchange, 200, &h, -1);
    (void)exchange_send(r->exchange, &body);
    exchange_end(r->exchange, &trailers);
    chunkq_deinit(&body);
}

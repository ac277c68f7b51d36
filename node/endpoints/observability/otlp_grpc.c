#include "node/endpoints/observability/otlp_grpc.h"

#include <stdio.h>

#include "base/text/percent.h"
#include "node/telemetry/formats/grpc.h"

#define GRPC_MESSAGE_BYTES 1024
/* grpc-message keeps all printable ASCII except the percent sign. */
#define GRPC_MESSAGE_KEEPS " !\"#$&'()*+,-./:;<=>?@[\\]^_`{|}~"

bool otlp_is_grpc(const struct req *r)
{
    return slice_starts(headers_get(&exchange_request(r->exchange)->headers, "content-type"),
                        SLICE("application/grpc"));
}

void otlp_grpc_respond(struct req *r, int http, const char *why, struct slice message)
{
    struct headers h, trailers;
    struct chunkq body;
    struct buf b;

    r->responded = true;
    r->record->status = http;
    headers_init(&h, r->arena);
    headers_init(&trailers, r->arena);
    headers_add_static(&h, SLICE("content-type"), SLICE("application/grpc"));
    headers_add_str(&trailers, "grpc-status", arena_u64(r->arena, grpc_status(http)));
    if (why != NULL) {
        buf_init(&b, GRPC_MESSAGE_BYTES);
        percent_encode(&b, slice_str(why), GRPC_MESSAGE_KEEPS);
        headers_add(&trailers, SLICE("grpc-message"), buf_slice(&b));
        buf_deinit(&b);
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

bool otlp_grpc_send_error(struct req *r)
{
    if (!otlp_is_grpc(r)) {
        return false;
    }
    /* Exporters retry after UNAVAILABLE, but not after a bare RESOURCE_EXHAUSTED. */
    otlp_grpc_respond(r, r->error.http == 429 ? 503 : r->error.http, r->error.message, SLICE(""));
    return true;
}

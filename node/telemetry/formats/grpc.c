#include "node/telemetry/formats/grpc.h"

#include <stdint.h>

#define GRPC_HEAD_BYTES 5

int grpc_read(struct slice body, struct slice *ret, bool *ret_compressed)
{
    size_t n = 0;

    if (body.n < GRPC_HEAD_BYTES || (uint8_t)body.p[0] > 1) {
        return Q_EPROTO;
    }
    for (size_t i = 1; i < GRPC_HEAD_BYTES; i++) {
        n = n << 8 | (uint8_t)body.p[i];
    }
    if (n != body.n - GRPC_HEAD_BYTES) {
        return Q_EPROTO;
    }
    *ret = slice_of(body.p + GRPC_HEAD_BYTES, n);
    *ret_compressed = body.p[0] == 1;
    return 0;
}

void grpc_write(struct slice message, struct buf *out)
{
    buf_add_u8(out, 0);
    for (unsigned shift = 32; shift > 0; shift -= 8) {
        buf_add_u8(out, (uint8_t)(message.n >> (shift - 8)));
    }
    buf_add_slice(out, message);
}

unsigned grpc_status(int http)
{
    switch (http) {
    case 200:
        return 0; /* OK */
    case 400:
        return 3; /* INVALID_ARGUMENT */
    case 401:
        return 16; /* UNAUTHENTICATED */
    case 403:
        return 7; /* PERMISSION_DENIED */
    case 404:
    case 415:
        return 12; /* UNIMPLEMENTED */
    case 413:
    case 429:
        return 8; /* RESOURCE_EXHAUSTED */
    case 503:
        return 14; /* UNAVAILABLE */
    case 504:
        return 4; /* DEADLINE_EXCEEDED */
    default:
        return 13; /* INTERNAL */
    }
}

/* A minimal protobuf reader and writer. It reads one field at a time without copying, so callers
 * simply skip unknown fields. Does no I/O. */
#ifndef NODE_TELEMETRY_FORMATS_PROTO_H_
#define NODE_TELEMETRY_FORMATS_PROTO_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/slice.h"

enum proto_type { PROTO_VARINT = 0, PROTO_FIXED64 = 1, PROTO_BYTES = 2, PROTO_FIXED32 = 5 };

struct proto {
    struct slice rest;
    bool bad; /* The input is malformed or truncated. */
};
struct proto_field {
    uint32_t no;
    enum proto_type type;
    uint64_t v;
    struct slice bytes; /* The payload of PROTO_BYTES. */
};
/* Returns false at the end, or on an error, which sets p->bad. */
bool proto_next(struct proto *p, struct proto_field *ret);
/* Starts reading a message, or the payload of a field that embeds one. */
static inline struct proto proto_of(struct slice bytes)
{
    return (struct proto){bytes, false};
}

void proto_add_varint(struct buf *out, uint64_t v);
/* Includes the tag and length. */
void proto_add_bytes(struct buf *out, unsigned no, struct slice bytes);

#endif /* NODE_TELEMETRY_FORMATS_PROTO_H_ */

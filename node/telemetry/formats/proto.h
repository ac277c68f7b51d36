/* Reads protocol buffers field by field; nothing is copied. What a reader does not know it leaves
 * out. Pure functions. */
#ifndef NODE_TELEMETRY_FORMATS_PROTO_H_
#define NODE_TELEMETRY_FORMATS_PROTO_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/slice.h"

enum proto_type { PROTO_VARINT = 0, PROTO_FIXED64 = 1, PROTO_BYTES = 2, PROTO_FIXED32 = 5 };

struct proto {
    struct slice rest;
    bool bad; /* It was no protocol buffer, or was cut. */
};
struct proto_field {
    uint32_t no;
    enum proto_type type;
    uint64_t v;
    struct slice bytes; /* Of PROTO_BYTES. */
};
/* False: the end, or p->bad. */
bool proto_next(struct proto *p, struct proto_field *ret);
/* The submessages of an embedded field are read the same way. */
static inline struct proto proto_of(struct slice bytes)
{
    return (struct proto){bytes, false};
}

void proto_add_varint(struct buf *out, uint64_t v);
void proto_add_bytes(struct buf *out, unsigned no, struct slice bytes); /* A whole field. */

#endif /* NODE_TELEMETRY_FORMATS_PROTO_H_ */

#include "node/telemetry/formats/proto.h"

#define VARINT_BYTES_MAX 10

static bool proto_varint(struct proto *p, uint64_t *ret)
{
    uint64_t v = 0;

    for (size_t i = 0; i < p->rest.n && i < VARINT_BYTES_MAX; i++) {
        uint8_t byte = (uint8_t)p->rest.p[i];
        v |= (uint64_t)(byte & 0x7f) << (7 * i);
        if ((byte & 0x80) == 0) {
            p->rest = slice_of(p->rest.p + i + 1, p->rest.n - i - 1);
            *ret = v;
            return true;
        }
    }
    return false;
}

static bool proto_fixed(struct proto *p, size_t n, uint64_t *ret)
{
    uint64_t v = 0;

    if (p->rest.n < n) {
        return false;
    }
    for (size_t i = 0; i < n; i++) {
        v |= (uint64_t)(uint8_t)p->rest.p[i] << (8 * i);
    }
    p->rest = slice_of(p->rest.p + n, p->rest.n - n);
    *ret = v;
    return true;
}

static bool proto_value(struct proto *p, struct proto_field *f)
{
    switch (f->type) {
    case PROTO_VARINT:
        return proto_varint(p, &f->v);
    case PROTO_FIXED64:
        return proto_fixed(p, 8, &f->v);
    case PROTO_FIXED32:
        return proto_fixed(p, 4, &f->v);
    case PROTO_BYTES:
        if (!proto_varint(p, &f->v) || f->v > p->rest.n) {
            return false;
        }
        f->bytes = slice_of(p->rest.p, (size_t)f->v);
        p->rest = slice_of(p->rest.p + f->v, p->rest.n - (size_t)f->v);
        return true;
    }
    return false; /* Groups are deprecated and not supported. */
}

bool proto_next(struct proto *p, struct proto_field *ret)
{
    uint64_t key;

    if (p->rest.n == 0 || p->bad) {
        return false;
    }
    *ret = (struct proto_field){.no = 0};
    p->bad = !proto_varint(p, &key) || key >> 3 == 0 || key >> 3 > UINT32_MAX >> 3;
    if (!p->bad) {
        ret->no = (uint32_t)(key >> 3);
        ret->type = (enum proto_type)(key & 7);
        p->bad = !proto_value(p, ret);
    }
    return !p->bad;
}

void proto_add_varint(struct buf *out, uint64_t v)
{
    for (; v >= 0x80; v >>= 7) {
        buf_add_u8(out, (uint8_t)(v | 0x80));
    }
    buf_add_u8(out, (uint8_t)v);
}

void proto_add_bytes(struct buf *out, unsigned no, struct slice bytes)
{
    proto_add_varint(out, no << 3 | PROTO_BYTES);
    proto_add_varint(out, bytes.n);
    buf_add_slice(out, bytes);
}

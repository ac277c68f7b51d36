/* Converts OTLP JSON to protobuf. Exports thus need only a JSON writer, and incoming logs and
 * metrics need only a protobuf reader. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/crypto.h"
#include "node/telemetry/formats/otlp.h"

#define ENCODE_ID_BYTES 16

enum encode_type {
    AS_TEXT,
    AS_ID,
    AS_VARINT,
    AS_FIXED,
    AS_DOUBLE,
    AS_EXPORT, /* The rest are messages. The three signals share the outer ones. */
    AS_RESOURCES,
    AS_RESOURCE,
    AS_SCOPES,
    AS_SCOPE,
    AS_PAIR,
    AS_ANY,
    AS_LIST,
    AS_MAP,
    AS_SPAN,
    AS_STATUS,
    AS_LOG,
    AS_METRIC,
    AS_SUM,
    AS_NUMBER,
    AS_HISTOGRAM,
    AS_BUCKETS
};

static const struct encode_field {
    const char *name;
    enum encode_type in, type;
    unsigned no;
} encode_fields[] = {
#define X(in, name, no, type) {#name, AS_##in, AS_##type, no},
#include "node/telemetry/formats/otlp.def"
#undef X
};

static void encode_message(yyjson_val *obj, enum encode_type type, struct buf *out);

/* In JSON, 64-bit integers may be strings or numbers. */
static void encode_number(yyjson_val *v, enum encode_type type, struct buf *out)
{
    struct slice text = yyjson_is_raw(v) ? span_number(v) : json_slice(v);
    int64_t n = yyjson_is_true(v);
    char digits[64];

    if (type == AS_DOUBLE) {
        double d = slice_copy_str(text, digits, sizeof digits) ? strtod(digits, NULL) : 0;
        memcpy(&n, &d, sizeof n);
    } else if (text.n > 0) {
        (void)scan_i64(text, INT64_MIN, INT64_MAX, &n);
    }
    (type == AS_VARINT ? proto_add_varint : buf_add_u64le)(out, (uint64_t)n);
}

static void encode_value(const struct encode_field *f, yyjson_val *v, struct buf *out)
{
    struct slice text = json_slice(v);
    char id[ENCODE_ID_BYTES];
    struct buf inner;
    yyjson_val *one;
    size_t i, n;

    if (f->type == AS_TEXT) {
        proto_add_bytes(out, f->no, text);
    } else if (f->type == AS_ID) {
        if (text.n <= 2 * sizeof id && hex_decode(text, id, text.n / 2) == 0) {
            proto_add_bytes(out, f->no, slice_of(id, text.n / 2));
        }
    } else if (f->type < AS_EXPORT && !yyjson_is_arr(v)) {
        proto_add_varint(out, f->no << 3 | (f->type == AS_VARINT ? PROTO_VARINT : PROTO_FIXED64));
        encode_number(v, f->type, out);
    } else {
        buf_init(&inner, out->cap);
        encode_message(v, f->type, &inner);
        yyjson_arr_foreach(v, i, n, one)
        {
            encode_number(one, f->type, &inner); /* Repeated numbers are packed. */
        }
        proto_add_bytes(out, f->no, buf_slice(&inner));
        out->full = out->full || inner.full;
        buf_deinit(&inner);
    }
}

/* The JSON parser bounds the depth. */
static void encode_message(yyjson_val *obj, enum encode_type type, struct buf *out)
{
    for (size_t k = 0; k < ARRAY_LEN(encode_fields); k++) {
        const struct encode_field *f = &encode_fields[k];
        yyjson_val *v = f->in == type ? yyjson_obj_get(obj, f->name) : NULL, *one;
        size_t i, n;

        if (f->type >= AS_EXPORT && yyjson_is_arr(v)) {
            yyjson_arr_foreach(v, i, n, one)
            {
                encode_value(f, one, out);
            }
        } else if (v != NULL && !yyjson_is_null(v)) {
            encode_value(f, v, out);
        }
    }
}

int otlp_encode(struct slice json, struct buf *out, struct errmsg *err)
{
    yyjson_doc *doc;
    int rv = json_parse_raw_numbers(json, &doc, err);

    if (rv != 0) {
        return rv;
    }
    encode_message(yyjson_doc_get_root(doc), AS_EXPORT, out);
    yyjson_doc_free(doc);
    return out->full ? Q_ETOOBIG : 0;
}

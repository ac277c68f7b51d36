/* Reads an ExportTraceServiceRequest in protobuf. The numeric literals are field numbers from
 * opentelemetry/proto. */
#include "node/telemetry/formats/otlp.h"

#include <string.h>

#include "base/crypto.h"
#include "base/json.h"
#include "node/telemetry/formats/otlp_messages.h"

#define VALUE_BYTES_MAX SPAN_JSON_BYTES_MAX

/* --- AnyValue --- */

static void otlp_value_json(struct proto p, unsigned depth, struct jsonw *w);

double otlp_double(uint64_t bits)
{
    double v;

    memcpy(&v, &bits, sizeof v);
    return v;
}

static void otlp_list_json(struct slice bytes, bool is_map, unsigned depth, struct jsonw *w)
{
    struct proto p = proto_of(bytes), pair;
    struct proto_field f, g;

    if (is_map) {
        jsonw_obj(w);
    } else {
        jsonw_arr(w);
    }
    while (proto_next(&p, &f)) {
        struct slice key = SLICE(""), value = SLICE("");
        if (!is_map) {
            otlp_value_json(proto_of(f.bytes), depth, w);
            continue;
        }
        pair = proto_of(f.bytes);
        while (proto_next(&pair, &g)) {
            key = g.no == 1 ? g.bytes : key;
            value = g.no == 2 ? g.bytes : value;
        }
        jsonw_key_slice(w, key);
        otlp_value_json(proto_of(value), depth, w);
    }
    if (is_map) {
        jsonw_obj_end(w);
    } else {
        jsonw_arr_end(w);
    }
}

static void otlp_number_json(const struct proto_field *f, struct jsonw *w)
{
    char text[64];
    double v = otlp_double(f->v);

    if (f->no == 2) {
        jsonw_bool(w, f->v != 0);
    } else if (f->no == 3) {
        jsonw_i64(w, (int64_t)f->v);
    } else if (v - v != 0) { /* JSON has no infinity or NaN. */
        jsonw_null(w);
    } else {
        (void)snprintf(text, sizeof text, "%.17g", v);
        jsonw_raw(w, slice_str(text));
    }
}

/* Exactly one field is set: string 1, bool 2, int 3, double 4, list 5, map 6 or bytes 7. */
static void otlp_value_json(struct proto p, unsigned depth, struct jsonw *w)
{
    struct proto_field f;
    struct buf b;

    if (!proto_next(&p, &f) || depth == 0) {
        jsonw_null(w);
    } else if (f.no == 1) {
        jsonw_slice(w, f.bytes);
    } else if (f.no == 5 || f.no == 6) {
        otlp_list_json(f.bytes, f.no == 6, depth - 1, w);
    } else if (f.no == 7) {
        buf_init(&b, VALUE_BYTES_MAX);
        base64_encode(f.bytes, &b);
        jsonw_slice(w, buf_slice(&b));
        buf_deinit(&b);
    } else {
        otlp_number_json(&f, w);
    }
}

void otlp_attr(struct spans *s, struct span *span, struct slice bytes)
{
    struct proto p = proto_of(bytes), value = proto_of(SLICE(""));
    struct slice key = SLICE("");
    struct proto_field f;

    while (proto_next(&p, &f)) {
        if (f.no == 1) {
            key = f.bytes;
        } else if (f.no == 2) {
            value = proto_of(f.bytes);
        }
    }
    otlp_value(s, span, key, value);
}

void otlp_value(struct spans *s, struct span *span, struct slice key, struct proto value)
{
    struct proto peek = value;
    struct proto_field f;
    struct jsonw w;
    struct buf b;

    if (proto_next(&peek, &f) && f.no == 1) {
        span_add_attr(span, key, f.bytes, false);
        return;
    }
    buf_init(&b, VALUE_BYTES_MAX);
    jsonw_init(&w, &b);
    otlp_value_json(value, SPAN_DEPTH_MAX, &w);
    span->n_dropped += b.full;
    if (!b.full) {
        span_add_attr(span, key, arena_slice(&s->arena, buf_slice(&b)), true);
    }
    buf_deinit(&b);
}

/* --- the span --- */

struct slice otlp_id(struct spans *s, struct slice bytes)
{
    char *hex = arena_alloc(&s->arena, 2 * bytes.n + 1);

    hex_encode(bytes.p, bytes.n, hex);
    return slice_of(hex, 2 * bytes.n);
}

static void otlp_status(struct span *span, struct slice bytes)
{
    struct proto p = proto_of(bytes);
    struct proto_field f;

    while (proto_next(&p, &f)) {
        if (f.no == 2) {
            span->message = f.bytes;
        } else if (f.no == 3) {
            span->failed = f.v == 2;
            span->ok = f.v == 1;
        }
    }
}

/* Returns whether the event is an exception. */
static bool otlp_event(struct spans *s, struct slice bytes)
{
    struct proto p = proto_of(bytes);
    struct slice name = SLICE("");
    struct proto_field f;
    uint64_t time_ns = 0;

    span_init(s->part);
    while (proto_next(&p, &f)) {
        time_ns = f.no == 1 ? f.v : time_ns;
        name = f.no == 2 ? f.bytes : name;
        if (f.no == 3) {
            otlp_attr(s, s->part, f.bytes);
        }
    }
    spans_add_event(s, name, time_ns);
    return slice_eq(name, SLICE("exception"));
}

static void otlp_link(struct spans *s, struct slice bytes)
{
    struct slice trace = SLICE(""), id = SLICE("");
    struct proto p = proto_of(bytes);
    struct proto_field f;

    span_init(s->part);
    while (proto_next(&p, &f)) {
        trace = f.no == 1 && f.bytes.n <= 16 ? f.bytes : trace;
        id = f.no == 2 && f.bytes.n <= 8 ? f.bytes : id;
        if (f.no == 4) {
            otlp_attr(s, s->part, f.bytes);
        }
    }
    spans_add_link(s, otlp_id(s, trace), otlp_id(s, id));
}

static void otlp_field(struct spans *s, struct span *span, const struct proto_field *f)
{
    switch (f->no) {
    case 1:
        span->trace = otlp_id(s, f->bytes.n <= 16 ? f->bytes : SLICE(""));
        break;
    case 2:
        span->id = otlp_id(s, f->bytes.n <= 8 ? f->bytes : SLICE(""));
        break;
    case 4:
        span->parent = otlp_id(s, f->bytes.n <= 8 ? f->bytes : SLICE(""));
        break;
    case 5:
        span->name = f->bytes;
        break;
    case 7:
        span->begin_ns = f->v;
        break;
    case 8:
        span->end_ns = f->v;
        break;
    case 9:
        otlp_attr(s, span, f->bytes);
        break;
    case 13:
        otlp_link(s, f->bytes);
        break;
    case 15:
        otlp_status(span, f->bytes);
        break;
    default:
        break;
    }
}

bool otlp_span(struct spans *s, struct slice bytes)
{
    struct span *span = s->span;
    struct proto p = proto_of(bytes), exception = proto_of(SLICE(""));
    struct proto_field f;

    span_init(span);
    while (proto_next(&p, &f)) {
        otlp_field(s, span, &f);
        if (f.no == 11 && otlp_event(s, f.bytes)) {
            exception = proto_of(f.bytes);
        }
    }
    while (proto_next(&exception, &f)) { /* The last one is in the metadata too. */
        if (f.no == 3) {
            otlp_attr(s, span, f.bytes);
        }
    }
    if (!p.bad) {
        spans_add(s, span);
    }
    return !p.bad;
}

static bool otlp_scope(struct spans *s, otlp_item_fn item, struct slice bytes)
{
    struct proto p = proto_of(bytes), scope;
    struct proto_field f, g;

    s->scope = s->scope_version = SLICE("");
    while (proto_next(&p, &f)) {
        if (f.no == 1) {
            scope = proto_of(f.bytes);
            while (proto_next(&scope, &g)) {
                s->scope = g.no == 1 ? g.bytes : s->scope;
                s->scope_version = g.no == 2 ? g.bytes : s->scope_version;
            }
        } else if (f.no == 2 && !s->rows->full && !item(s, f.bytes)) {
            return false;
        }
    }
    otlp_messages_flush(s);
    return !p.bad;
}

static bool otlp_resource(struct spans *s, otlp_item_fn item, struct slice bytes)
{
    struct proto p = proto_of(bytes), attrs;
    struct proto_field f, g;
    bool ok = true;

    span_init(s->resource);
    while (proto_next(&p, &f)) { /* Fields come in any order, so read the resource first. */
        attrs = proto_of(f.no == 1 ? f.bytes : SLICE(""));
        while (proto_next(&attrs, &g)) {
            if (g.no == 1) {
                otlp_attr(s, s->resource, g.bytes);
            }
        }
    }
    p = proto_of(bytes);
    while (ok && proto_next(&p, &f)) {
        ok = f.no != 2 || otlp_scope(s, item, f.bytes);
    }
    return ok && !p.bad;
}

static int otlp_walk(struct spans *s, otlp_item_fn item, struct slice body)
{
    struct proto p = proto_of(body);
    struct proto_field f;

    while (proto_next(&p, &f)) {
        if (f.no == 1 && !otlp_resource(s, item, f.bytes)) {
            return Q_EPROTO;
        }
    }
    return p.bad ? Q_EPROTO : 0;
}

int otlp_read_signal(struct spans *s, otlp_item_fn item, struct slice body, bool is_json,
                     struct errmsg *err)
{
    struct buf encoded;
    int rv;

    if (!is_json) {
        return otlp_walk(s, item, body);
    }
    if (item == otlp_span) {
        return otlp_read_json(s, body, err);
    }
    buf_init(&encoded, 4 * body.n + 64);
    rv = otlp_encode(body, &encoded, err);
    rv = rv != 0 ? rv : otlp_walk(s, item, buf_slice(&encoded));
    buf_deinit(&encoded);
    return rv;
}

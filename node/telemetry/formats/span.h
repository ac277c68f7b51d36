/* Converts the spans that applications report, in any SDK's attribute conventions, to rows for the
 * record store. Each format's reader fills a struct span, and spans_add() maps its attributes to
 * row fields with attrs.def. Does no I/O; the caller bounds the input size. */
#ifndef NODE_TELEMETRY_FORMATS_SPAN_H_
#define NODE_TELEMETRY_FORMATS_SPAN_H_

#include "base/arena.h"
#include "node/telemetry/store/row.h"

#define SPAN_ATTRS_MAX     256
#define SPANS_PROBLEMS_MAX 8
#define SPAN_DEPTH_MAX     16 /* The nesting limit for attribute values. */
#define SPAN_CUT                                                   \
    "a span was shortened to 256 attributes and 64 KiB per text; " \
    "oversized tags or metadata were dropped"

struct span_attr {
    struct slice key;
    struct slice value;
    bool is_json; /* The value is JSON, such as a number or list, not a plain string. */
};
struct span {
    struct slice trace, id, parent; /* In hexadecimal. */
    struct slice name, message;
    uint64_t begin_ns, end_ns;
    bool failed;
    size_t n_attrs, n_dropped; /* Attributes that did not fit. */
    struct span_attr attrs[SPAN_ATTRS_MAX];
};

/* The state and outcome of reading one batch. */
struct spans {
    struct arena arena; /* Holds the parsed values. */
    struct buf *rows;
    struct row defaults;   /* The template for each row: node, team, key and seen_us. */
    struct span *span;     /* The span being read. */
    struct span *resource; /* The attributes of the sending application. */
    struct slice scope;
    struct buf meta;
    size_t n, n_refused, n_cut;
    bool is_cut; /* The current span has been truncated. */
    struct {
        const char *why;
        size_t n;
    } problems[SPANS_PROBLEMS_MAX];
};
void spans_begin(struct spans *s, struct buf *rows, const struct row *defaults);
void spans_end(struct spans *s);
/* Adds a row for @span, or rejects it. */
void spans_add(struct spans *s, const struct span *span);
void spans_put(struct spans *s, const struct row *r); /* Adds a row, and notes any truncation. */
void spans_refuse(struct spans *s, const char *why);  /* @why must be static. */
/* Describes all rejections and truncations for the sender. Returns NULL if there were none. */
const char *spans_problems(const struct spans *s, struct arena *a);
bool span_is_id(struct slice id);
void span_init(struct span *span);
void span_add_attr(struct span *span, struct slice key, struct slice value, bool is_json);

/* Returns the text of a raw JSON number, or "" for any other value. */
struct slice span_number(yyjson_val *v);
/* Returns whether @text is valid JSON of @type, and so may be embedded in a response unchanged. Use
 * YYJSON_TYPE_RAW for a number. */
bool span_is_json(struct slice text, yyjson_type type);
/* Writes @tags as a list, which SDKs require. Any other value becomes a single tag. */
void span_write_tags(struct jsonw *w, struct slice tags);
/* These parse Langfuse's usageDetails and costDetails. */
void span_usage(struct slice json, struct row *r);
uint64_t span_cost(struct slice json); /* In picodollars. */

/* These read an OTLP trace export. A rejected span does not fail the batch. They return Q_EPROTO if
 * the document is malformed. */
int otlp_read(struct spans *s, struct slice body);
int otlp_read_json(struct spans *s, struct slice body, struct errmsg *err);

#endif /* NODE_TELEMETRY_FORMATS_SPAN_H_ */

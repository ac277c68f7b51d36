/* What applications tell of themselves, in any of the dialects that their SDKs speak, as rows for
 * the records. Pure functions; input is bounded by who calls.
 *
 *   OTLP protobuf ─► otlp.c ──────┐
 *   OTLP JSON ─────► otlp_json.c ─┴► struct span ─► span.c (attrs.def) ─► rows */
#ifndef NODE_TELEMETRY_FORMATS_SPAN_H_
#define NODE_TELEMETRY_FORMATS_SPAN_H_

#include "base/arena.h"
#include "node/telemetry/store/row.h"

#define SPAN_ATTRS_MAX     256
#define SPANS_PROBLEMS_MAX 8
#define SPAN_DEPTH_MAX     16 /* Of lists and maps in attributes. */
#define SPAN_CUT                                                              \
    "a span was shortened: it keeps 256 attributes and 64 KiB of each text; " \
    "longer tags or metadata are left out"

struct span_attr {
    struct slice key;
    struct slice value;
    bool is_json; /* A number, a list, ... as JSON; else the text itself. */
};
struct span {
    struct slice trace, id, parent; /* As hexadecimal digits. */
    struct slice name, message;
    uint64_t begin_ns, end_ns;
    bool failed;
    size_t n_attrs, n_dropped; /* What there was no room for. */
    struct span_attr attrs[SPAN_ATTRS_MAX];
};

/* What all rows of a batch have, and how it went. */
struct spans {
    struct arena arena; /* Of what is read. */
    struct buf *rows;
    struct row like;   /* Node, team, key, seen_us. */
    struct span *span; /* The one that is being read. */
    struct span *all;  /* Attributes of the application itself. */
    struct slice scope;
    struct buf meta;
    size_t n, n_refused, n_cut;
    bool is_cut; /* The span that is being added. */
    struct {
        const char *why;
        size_t n;
    } problems[SPANS_PROBLEMS_MAX];
};
void spans_begin(struct spans *s, struct buf *rows, const struct row *like);
void spans_end(struct spans *s);
/* Adds a row, or refuses the span. */
void spans_add(struct spans *s, const struct span *span);
void spans_put(struct spans *s, const struct row *r); /* Notes it if a text is cut. */
void spans_refuse(struct spans *s, const char *why);  /* @why is static. */
/* All that was refused or cut, for the sender; NULL: all is whole. */
const char *spans_problems(const struct spans *s, struct arena *a);
bool span_is_id(struct slice id);
void span_init(struct span *span);
void span_add_attr(struct span *span, struct slice key, struct slice value, bool is_json);

/* The text of a number that was kept raw; "" of anything else. */
struct slice span_number(yyjson_val *v);
/* Whether what a sender wrote may stand in an answer as it is: it is whole JSON of @type, which is
 * YYJSON_TYPE_RAW for a number. */
bool span_is_json(struct slice text, yyjson_type type);
/* SDKs read nothing but a list: what is none is one tag. */
void span_write_tags(struct jsonw *w, struct slice tags);
/* Langfuse's usageDetails and costDetails. */
void span_usage(struct slice json, struct row *r);
uint64_t span_cost(struct slice json); /* Picodollars. */

/* The rest of the batch is taken when one span is refused. Q_EPROTO: it is no such document. */
int otlp_read(struct spans *s, struct slice body);
int otlp_read_json(struct spans *s, struct slice body, struct errmsg *err);

#endif /* NODE_TELEMETRY_FORMATS_SPAN_H_ */

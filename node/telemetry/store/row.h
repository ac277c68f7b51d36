/* An observation and its bytes: a request that the gateway served, or a span that an application
 * tells of. A row is a list of fields, each a tag and a value; what a reader does not know it
 * passes over. Pure functions. */
#ifndef NODE_TELEMETRY_STORE_ROW_H_
#define NODE_TELEMETRY_STORE_ROW_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/json.h"
#include "base/slice.h"

#define ROW_TEXT_BYTES_MAX (64u << 10) /* Of one field; the rest is cut off. */
#define ROW_BYTES_MAX      (512u << 10)

/* name: as users write it. The order is on disk. */
#define ROW_KINDS(X)            \
    X(REQUEST, "request")       \
    X(SPAN, "span")             \
    X(GENERATION, "generation") \
    X(EMBEDDING, "embedding")   \
    X(TOOL, "tool")             \
    X(AGENT, "agent")           \
    X(RETRIEVER, "retriever")   \
    X(GUARDRAIL, "guardrail")   \
    X(EVENT, "event")           \
    X(EVALUATOR, "evaluator")   \
    X(TRACE, "trace")           \
    X(SCORE, "score")           \
    X(ITEM, "item")             \
    X(EXPERIMENT, "experiment") \
    X(RUN, "run")               \
    X(VERDICT, "verdict")
enum row_kind {
#define X(id, name) ROW_##id,
    ROW_KINDS(X)
#undef X
        ROW_KIND_N_
};
/* Of datasets: what people have made stays, however old it is. */
#define ROW_LASTS(kind) ((kind) >= ROW_ITEM)
const char *row_kind_text(uint64_t kind);
bool row_kind_parse(struct slice name, enum row_kind *ret);

#define ROW_STREAM      1u
#define ROW_CLIENT_LEFT 2u
#define ROW_CUT         4u /* A text was longer than ROW_TEXT_BYTES_MAX. */

struct row { /* "" and 0: not known. */
#define ROW_TYPE_TEXT        struct slice
#define ROW_TYPE_NUM         uint64_t
#define X(tag, type, member) ROW_TYPE_##type member;
#include "node/telemetry/store/row.def"
#undef X
};

bool row_is_long(const struct row *r); /* row_add() would cut one of its texts. */
/* Appends the row with its length before it. */
void row_add(struct buf *out, const struct row *r);
/* Appends, without a length, the members whose tags are bits of @tags, and @seen_us. */
void row_add_key(struct buf *out, const struct row *r, uint64_t tags, uint64_t seen_us);
/* Cuts the next one off @rows. 1 a row, 0 the end, Q_EPROTO. */
int row_next(struct slice *rows, struct slice *ret_row);
/* Cuts @n numbers of 8 bytes, little-endian, off @bytes. False: there are fewer. */
bool row_numbers(struct slice *bytes, uint64_t *ret, size_t n);
bool row_varint(struct slice *s, uint64_t *ret); /* Cuts a LEB128 number off @s. */
/* Slices point into @bytes. Q_EPROTO. */
int row_read(struct slice bytes, struct row *ret);
/* False: it has another id. Much faster than reading it. */
bool row_may_be(struct slice bytes, struct slice id);
/* What @r does not say is taken from what was said of the same before. */
void row_fill(struct row *r, const struct row *before);
/* As the admin API shows it. @content: with input and output. */
void row_json(struct jsonw *w, const struct row *r, bool content);
/* "2026-12-18T02:59:43.189071+00:00" */
void row_json_time(struct jsonw *w, const char *key, uint64_t at_us);
/* The newest first; equal times by id. */
int row_order(uint64_t a_us, struct slice a_id, uint64_t b_us, struct slice b_id);

#endif /* NODE_TELEMETRY_STORE_ROW_H_ */

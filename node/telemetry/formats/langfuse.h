/* Langfuse's own way beside OpenTelemetry: events of older SDKs, scores, and reading both again.
 * Pure functions. */
#ifndef NODE_TELEMETRY_FORMATS_LANGFUSE_H_
#define NODE_TELEMETRY_FORMATS_LANGFUSE_H_

#include "base/json.h"
#include "node/telemetry/formats/span.h"

/* {"batch": [{id, type, timestamp, body}]}: rows to s->rows, and the answer's JSON to @answer: what
 * was taken, event by event, and why the rest was not. Q_EPROTO. */
int langfuse_read_events(struct spans *s, struct slice body, struct buf *answer,
                         struct errmsg *err);
/* One score or a list. *@ret_id: of the only one; "" of a list. Who has no id gets one made of
 * s->like.id. */
int langfuse_read_scores(struct spans *s, struct slice body, struct slice *ret_id,
                         struct errmsg *err);

/* What a row is called there. */
#define LANGFUSE_TYPE_BYTES 32
struct slice langfuse_type(const struct row *r, char text[LANGFUSE_TYPE_BYTES]);
struct slice langfuse_level(const struct row *r);
struct slice langfuse_source(const struct row *score);
/* Whether the trace of @rows has all of @tags. */
bool langfuse_has_tags(const struct row *rows, size_t n, const struct slice *tags, size_t n_tags);

void langfuse_write_observation(struct jsonw *w, const struct row *r);
/* @typed: as version 3 of its API has the value. */
void langfuse_write_score(struct jsonw *w, const struct row *r, bool typed);
/* All rows of one trace; @ids: those of its parts in place of them. */
void langfuse_write_trace(struct jsonw *w, struct slice id, const struct row *rows, size_t n,
                          bool ids);

#endif /* NODE_TELEMETRY_FORMATS_LANGFUSE_H_ */

/* Langfuse's native API formats: the ingestion events of its older SDKs, scores, and the objects
 * that its read API returns. Does no I/O. */
#ifndef NODE_TELEMETRY_FORMATS_LANGFUSE_H_
#define NODE_TELEMETRY_FORMATS_LANGFUSE_H_

#include "base/json.h"
#include "node/telemetry/formats/span.h"

/* Reads {"batch": [{id, type, timestamp, body}]} into s->rows, and writes each event's outcome to
 * @response. Returns Q_EPROTO if there is no batch. */
int langfuse_read_events(struct spans *s, struct slice body, struct buf *response,
                         struct errmsg *err);
/* Reads one score or a list. *@ret_id is the id of a single score, or "" for a list. A score
 * without an id gets one derived from s->defaults.id. */
int langfuse_read_scores(struct spans *s, struct slice body, struct slice *ret_id,
                         struct errmsg *err);

/* The next three functions give Langfuse's names for a row's type, level and source. */
#define LANGFUSE_TYPE_BYTES 32
struct slice langfuse_type(const struct row *r, char text[LANGFUSE_TYPE_BYTES]);
struct slice langfuse_level(const struct row *r);
struct slice langfuse_source(const struct row *score);
/* Returns whether the trace made of @rows has all of @tags. */
bool langfuse_has_tags(const struct row *rows, size_t n, const struct slice *tags, size_t n_tags);

void langfuse_write_observation(struct jsonw *w, const struct row *r);
/* With @typed, the value has its own JSON type, as in version 3 of the API. */
void langfuse_write_score(struct jsonw *w, const struct row *r, bool typed);
/* Writes a trace from all of its rows. With @ids, observations and scores are listed by id only. */
void langfuse_write_trace(struct jsonw *w, struct slice id, const struct row *rows, size_t n,
                          bool ids);

#endif /* NODE_TELEMETRY_FORMATS_LANGFUSE_H_ */

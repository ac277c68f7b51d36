/* Arize Phoenix's own way beside OpenTelemetry: spans and annotations as JSON. An annotation is a
 * score. Pure functions. */
#ifndef NODE_TELEMETRY_FORMATS_PHOENIX_H_
#define NODE_TELEMETRY_FORMATS_PHOENIX_H_

#include "base/json.h"
#include "node/telemetry/formats/span.h"

/* {"data": [{name, context, attributes, ..}]}, all of @project. Q_EPROTO. */
int phoenix_read_spans(struct spans *s, struct slice body, struct slice project,
                       struct errmsg *err);
/* {"data": [{name, span_id, result, ..}]}, of a span, a trace, a session or a document; a note has
 * one object there. */
int phoenix_read_annotations(struct spans *s, struct slice body, struct errmsg *err);

/* A form with a table becomes the JSON of an upload: inputs, outputs ... as lists of objects. */
int phoenix_read_table(struct slice body, struct slice boundary, struct buf *json);

void phoenix_write_span(struct jsonw *w, const struct row *r);
void phoenix_write_annotation(struct jsonw *w, const struct row *r);
/* Its ids: "Span:0123" in base64. */
void phoenix_write_id(struct jsonw *w, const char *key, const char *of, struct slice id);
/* As a table of pandas. Rows that are no spans are left out. */
void phoenix_write_table(struct jsonw *w, const struct row *rows, size_t n);
/* {"label", "score", "explanation"} of a score or a verdict. */
void phoenix_write_result(struct jsonw *w, const struct row *r);
void phoenix_read_result(struct spans *s, yyjson_val *of, struct row *r);
bool phoenix_is_span(const struct row *r);
const char *phoenix_kind(const struct row *r);

#endif /* NODE_TELEMETRY_FORMATS_PHOENIX_H_ */

/* Reads OTLP export requests for spans, logs and metrics, and converts OTLP JSON to protobuf. Does
 * no I/O. */
#ifndef NODE_TELEMETRY_FORMATS_OTLP_H_
#define NODE_TELEMETRY_FORMATS_OTLP_H_

#include "node/telemetry/formats/proto.h"
#include "node/telemetry/formats/span.h"

/* Reads one span, log record or metric. Returns false if it is malformed. */
typedef bool (*otlp_item_fn)(struct spans *s, struct slice bytes);
bool otlp_span(struct spans *s, struct slice bytes);
bool otlp_log(struct spans *s, struct slice bytes);
bool otlp_metric(struct spans *s, struct slice bytes);
/* Reads an export request of the signal that @item handles. Returns Q_EPROTO if it is malformed. */
int otlp_read_signal(struct spans *s, otlp_item_fn item, struct slice body, bool is_json,
                     struct errmsg *err);
/* Converts an export request from JSON to protobuf. Unknown members are omitted. */
int otlp_encode(struct slice json, struct buf *out, struct errmsg *err);

void otlp_attr(struct spans *s, struct span *span, struct slice bytes); /* Reads a KeyValue. */
void otlp_value(struct spans *s, struct span *span, struct slice key, struct proto value);
struct slice otlp_id(struct spans *s, struct slice bytes); /* Returns the id in hexadecimal. */
double otlp_double(uint64_t bits);

#endif /* NODE_TELEMETRY_FORMATS_OTLP_H_ */

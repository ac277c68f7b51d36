/* OTLP's logs and metrics, and what their readers share with that of spans. Pure. */
#ifndef NODE_TELEMETRY_FORMATS_OTLP_H_
#define NODE_TELEMETRY_FORMATS_OTLP_H_

#include "node/telemetry/formats/proto.h"
#include "node/telemetry/formats/span.h"

/* Reads one span, log record or metric. False: it is malformed. */
typedef bool (*otlp_item_fn)(struct spans *s, struct slice bytes);
bool otlp_span(struct spans *s, struct slice bytes);
bool otlp_log(struct spans *s, struct slice bytes);
bool otlp_metric(struct spans *s, struct slice bytes);
/* An export request of the signal that @item reads. Q_EPROTO: it is none. */
int otlp_read_signal(struct spans *s, otlp_item_fn item, struct slice body, bool is_json,
                     struct errmsg *err);
/* An export request in JSON as protobuf; unknown members are left out. */
int otlp_encode(struct slice json, struct buf *out, struct errmsg *err);

void otlp_attr(struct spans *s, struct span *span, struct slice bytes); /* KeyValue */
void otlp_value(struct spans *s, struct span *span, struct slice key, struct proto value);
struct slice otlp_id(struct spans *s, struct slice bytes); /* As hexadecimal digits. */
double otlp_double(uint64_t bits);

#endif /* NODE_TELEMETRY_FORMATS_OTLP_H_ */

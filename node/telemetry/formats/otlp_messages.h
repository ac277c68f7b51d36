/* OpenTelemetry's GenAI instrumentations send a call's messages as log records, apart from its
 * span. They become updates of that span, which row_merge() puts together. Does no I/O. */
#ifndef NODE_TELEMETRY_FORMATS_OTLP_MESSAGES_H_
#define NODE_TELEMETRY_FORMATS_OTLP_MESSAGES_H_

#include "node/telemetry/formats/span.h"

/* Takes the log record in s->span if it is such a message. Adjacent ones share a row. */
bool otlp_messages_take(struct spans *s);
/* Adds the row that is pending, if any. */
void otlp_messages_flush(struct spans *s);

#endif /* NODE_TELEMETRY_FORMATS_OTLP_MESSAGES_H_ */

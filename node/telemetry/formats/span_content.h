/* The parts of span.c that write JSON: a span's metadata, and the messages that it has in
 * attributes or events. */
#ifndef NODE_TELEMETRY_FORMATS_SPAN_CONTENT_H_
#define NODE_TELEMETRY_FORMATS_SPAN_CONTENT_H_

#include "node/telemetry/formats/span.h"

#define SPAN_RESOURCE_ATTRS_MAX 256 /* They are looked at for every span. */

/* Sets `is_json` or `is_text` of the attributes whose encoding follows from their sender. */
void span_content_types(const struct spans *s, struct span *span);
/* Sets r->meta and r->trace_meta from the attributes that are not taken. */
void span_content_meta(struct spans *s, const struct span *span, struct row *r);
/* Returns the list that is flattened into attributes such as "gen_ai.prompt.0.role", or "". */
struct slice span_content_messages(struct spans *s, const struct span *span, const char *prefix);
/* Sets r->events and r->links, and takes a missing input or output from the events. */
void span_content_events(struct spans *s, struct row *r);
/* Corrects the offset of ROW_META_CONTENT_SHIFT after `meta` has changed. */
void span_content_mark(struct row *r);

#endif /* NODE_TELEMETRY_FORMATS_SPAN_CONTENT_H_ */

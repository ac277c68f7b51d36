/* Finds the ids by which a traced model call is joined to the gateway's request. Does no I/O. */
#ifndef NODE_TELEMETRY_FORMATS_SPAN_IDS_H_
#define NODE_TELEMETRY_FORMATS_SPAN_IDS_H_

#include "node/telemetry/store/row.h"

/* Sets `response_key` and `request_id` from the metadata, the output and the error of @r. */
void span_ids_find(struct row *r);

#endif /* NODE_TELEMETRY_FORMATS_SPAN_IDS_H_ */

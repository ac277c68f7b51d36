/* Gathers what an exported span says beyond the fields of a row. Call these only if
 * worker->exports is set. Thread: worker. */
#ifndef NODE_PIPELINE_REQUEST_RECORD_EXPORTED_H_
#define NODE_PIPELINE_REQUEST_RECORD_EXPORTED_H_

#include "node/llm/dialect/usage.h"
#include "node/pipeline/request/req.h"

void exported_note_id(struct req *r, struct slice id);
void exported_note_usage(struct req *r, const struct chat_usage *u);
/* @q is a response in the client's dialect, or whole events of it. */
void exported_note_output(struct req *r, const struct chunkq *q);
/* Returns the `details` of @row, which node/telemetry/formats/export.c reads. */
struct slice exported_details(struct req *r, const struct row *row);

#endif /* NODE_PIPELINE_REQUEST_RECORD_EXPORTED_H_ */

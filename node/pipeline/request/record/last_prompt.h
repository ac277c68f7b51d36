/* Hashes the user's last text in a model call as the client sent it, for pairing with a span. It
 * reads a bounded part of the body. Thread: the one that has the request. */
#ifndef NODE_PIPELINE_REQUEST_RECORD_LAST_PROMPT_H_
#define NODE_PIPELINE_REQUEST_RECORD_LAST_PROMPT_H_

#include "node/pipeline/request/req.h"

/* Sets r->log.prompt_hash, once. Call it before the body changes or loses its index. */
void last_prompt_note(struct req *r);
/* Sets r->log.input_preview if a long body is recorded, so that the records thread need not pass
 * over all of it. Call it before the final body loses its index. */
void last_prompt_note_preview(struct req *r);
/* Returns the prompt_hash() of the scanned body @whole, or 0 if the text is out of reach. */
uint64_t last_prompt_hash(const uint8_t *key, struct slice team, const struct body *whole);

#endif /* NODE_PIPELINE_REQUEST_RECORD_LAST_PROMPT_H_ */

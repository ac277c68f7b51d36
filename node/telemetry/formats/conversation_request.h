/* Writes a conversation as a request to OpenAI's Chat Completions API, which the gateway can send
 * to any model. Does no I/O; fuzzed. */
#ifndef NODE_TELEMETRY_FORMATS_CONVERSATION_REQUEST_H_
#define NODE_TELEMETRY_FORMATS_CONVERSATION_REQUEST_H_

#include "base/json.h"
#include "node/telemetry/formats/conversation.h"

/* Whether @input is a request to one of the gateway's APIs already, so that it can be sent as it
 * is. Gemini's format does not count. */
bool conversation_request_is_ready(struct slice input);
/* Writes `messages`, `tools` and the parameters into the open object. @c was read from @r. */
void conversation_request_write(const struct conversation *c, const struct row *r, struct jsonw *w,
                                struct arena *a);
/* Returns the input with which a dataset item repeats the call @r. An SDK reports the tools and
 * parameters of a call in its attributes, which an item does not have. */
struct slice conversation_request_of(const struct row *r, struct arena *a);

#endif /* NODE_TELEMETRY_FORMATS_CONVERSATION_REQUEST_H_ */

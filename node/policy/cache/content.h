/* Tells whether a response is worth caching, in every client API. */
#ifndef NODE_POLICY_CACHE_CONTENT_H_
#define NODE_POLICY_CACHE_CONTENT_H_

#include "base/body/body.h"
#include "base/json.h"

/* These two take a JSON document or an event stream. */

/* Returns whether the response contains a tool call. False positives are possible. */
bool cache_calls_tools(struct body response);
/* Returns whether a response with status 200 has a finish reason that means failure. */
bool cache_has_failed(struct body response);

/* Both return whether the response holds text, media or embeddings. Reasoning, refusals and white
 * space do not count. */
bool cache_document_has_content(yyjson_val *document);
bool cache_stream_has_content(struct slice events);

#endif /* NODE_POLICY_CACHE_CONTENT_H_ */

/* OpenAI's APIs for images, audio, video, moderation and reranking.
 *
 * The body, JSON or a form, is passed through to a provider with OpenAI's dialect, with only the
 * model's name replaced. The gateway reads just the model and the fields that bound the cost. */
#ifndef NODE_ENDPOINTS_LLM_MEDIA_H_
#define NODE_ENDPOINTS_LLM_MEDIA_H_

#include "node/endpoints/llm/passthrough.h"

/* For other APIs with such a body: parses it and sets call->facts. Returns those facts for the
 * caller to amend, or NULL after req_fail(). */
struct chat_facts *media_parse_body(struct call *call);
/* The write_body() operation that goes with it. */
bool media_write_body(struct attempt *a, struct chunkq *out);

#endif /* NODE_ENDPOINTS_LLM_MEDIA_H_ */

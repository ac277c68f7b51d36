/* Serves OpenAI's Images API with Gemini's image models, which have only generateContent.
 * Thread: worker. */
#ifndef NODE_ENDPOINTS_LLM_MEDIA_GEMINI_H_
#define NODE_ENDPOINTS_LLM_MEDIA_GEMINI_H_

#include "node/pipeline/attempt/attempt.h"

/* Whether the attempt's target is such a model. Imagen has another API. */
bool media_gemini_serves(const struct attempt *a);
/* The prepare() and bound() operations for it. The request is left in a->translation.own_body. */
enum step_result media_gemini_prepare(struct attempt *a);
bool media_gemini_bound(struct attempt *a);

#endif /* NODE_ENDPOINTS_LLM_MEDIA_GEMINI_H_ */

/* Gemini's API, whose paths hold the model and the method: POST
 * /v1beta/models/sim/echo:streamGenerateContent?alt=sse */
#ifndef NODE_ENDPOINTS_LLM_GEMINI_H_
#define NODE_ENDPOINTS_LLM_GEMINI_H_

#include "base/slice.h"

/* Whether @name, the part of a path after "models/", ends in one of the methods that are served. */
bool gemini_has_method(struct slice name);

#endif /* NODE_ENDPOINTS_LLM_GEMINI_H_ */

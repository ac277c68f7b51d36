/* Inside node/llm/provider. */
#ifndef NODE_LLM_PROVIDER_PASS_H_
#define NODE_LLM_PROVIDER_PASS_H_

#include <stdbool.h>

#include "base/http/headers.h"

/* Content headers, then those of the caller that may pass. */
void provider_pass_headers(struct headers *out, const struct headers *client, bool stream);

/* "a:b" -> "a%3Ab"; letters, digits, "-_.~" and those in @also stay. */
struct slice provider_escape(struct arena *a, struct slice text, const char *also);

#endif /* NODE_LLM_PROVIDER_PASS_H_ */

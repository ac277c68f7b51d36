/* The question that routing and the cache ask about a request's tools. */
#ifndef NODE_LLM_FIELDS_TOOLS_HOSTED_H_
#define NODE_LLM_FIELDS_TOOLS_HOSTED_H_

#include "node/llm/fields/tools.h"

/* Like chat_tools_hosted(), but reads only the items in @scope. */
bool chat_tools_hosted_in(const struct chat_scan *s, const struct chunkq *body,
                          enum tools_scope scope);

#endif /* NODE_LLM_FIELDS_TOOLS_HOSTED_H_ */

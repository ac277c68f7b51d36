/* What the top-level members of a request mean for the size of its prompt. Pure. */
#ifndef NODE_LLM_BOUND_MEMBERS_H_
#define NODE_LLM_BOUND_MEMBERS_H_

#include "node/llm/dialect/dialect.h"

/* Whether @name is a setting that never reaches the model as text. */
bool members_is_setting(struct slice name);
/* Whether the token counter of @d accepts the member. @vertex: the provider is Vertex AI. */
bool members_is_counted(enum dialect d, bool vertex, struct slice name);
/* Whether the member refers to something at the provider that can change. */
bool members_is_remote(struct slice name);

#endif /* NODE_LLM_BOUND_MEMBERS_H_ */

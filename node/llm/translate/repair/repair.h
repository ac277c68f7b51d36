/* Writes a fitted conversation back into the request that it was read from (core/origin.h). It has
 * no rules of its own: it changes the members whose meaning fitting has changed, and no others. */
#ifndef NODE_LLM_TRANSLATE_REPAIR_REPAIR_H_
#define NODE_LLM_TRANSLATE_REPAIR_REPAIR_H_

#include "node/llm/translate/core/format.h"

/* Returns the new request, in c->arena. @read is a copy of @c from before fitting. With
 * @is_translated, the response will pass through the decoder and the encoder of @format. */
struct slice repair_write(struct conv *c, const struct conv *read, const struct format *format,
                          bool is_translated);

#endif /* NODE_LLM_TRANSLATE_REPAIR_REPAIR_H_ */

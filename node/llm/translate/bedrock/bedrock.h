/* Inside node/llm/translate/bedrock: Converse, of providers alone. */
#ifndef NODE_LLM_TRANSLATE_BEDROCK_BEDROCK_H_
#define NODE_LLM_TRANSLATE_BEDROCK_BEDROCK_H_

#include "node/llm/translate/format.h"

/* blocks.c: `system` and `messages`. */
int bedrock_write_turns(struct conv *c, struct jsonw *w);
/* request.c */
int bedrock_write(struct conv *c, const struct translate_to *to, struct jsonw *w);
/* answer.c */
int bedrock_hear(struct translate *t, struct slice event, yyjson_val *data);
int bedrock_hear_whole(struct translate *t, yyjson_val *doc);

#endif /* NODE_LLM_TRANSLATE_BEDROCK_BEDROCK_H_ */

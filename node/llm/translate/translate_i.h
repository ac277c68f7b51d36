/* Internal: what the entry points for chat, embeddings and token counts share. */
#ifndef NODE_LLM_TRANSLATE_TRANSLATE_I_H_
#define NODE_LLM_TRANSLATE_TRANSLATE_I_H_

#include "node/llm/translate/core/format.h"
#include "node/llm/translate/translate.h"

struct translate *translate_new(const struct conv *c, enum dialect from, enum dialect to);
/* Parses @body into *@ret_doc, which the caller frees, or sets c->error. */
int translate_parse(struct conv *c, struct slice body, yyjson_doc **ret_doc);
/* Makes @c a repair of @body, which must outlive it, and parses that. */
int translate_parse_own(struct conv *c, struct slice body, const struct translate_target *to,
                        yyjson_doc **ret_doc);
int translate_read(struct conv *c, enum dialect from, yyjson_doc *doc,
                   const struct translate_target *to);
/* Fits and writes the request. Returns NULL if c->error has been set. */
struct translate *translate_write(struct conv *c, enum dialect from, struct translate_target to,
                                  struct buf *out);
void translate_fault(const struct conv *c, struct translate_error *err);
/* embed_base64.c: writes the member "embedding". Returns false unless @values are numbers. */
bool embed_write_base64(struct jsonw *w, yyjson_val *values);
/* count.c: converts a token count response such as {"input_tokens": 5}. */
int count_response(struct translate *t, yyjson_val *doc);

#endif /* NODE_LLM_TRANSLATE_TRANSLATE_I_H_ */

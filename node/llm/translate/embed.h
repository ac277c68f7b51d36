/* Helpers for embeddings, in addition to translate_embed(). */
#ifndef NODE_LLM_TRANSLATE_EMBED_H_
#define NODE_LLM_TRANSLATE_EMBED_H_

#include "node/llm/translate/translate.h"

/* Returns the provider's method, such as "predict", or NULL for OpenAI's API. */
const char *embed_method(const struct translate *t);
/* Whether the translated request has more inputs than the provider accepts at once. It accepts
 * NULL. */
bool embed_needs_batches(const struct translate *t);
/* Returns the number of batches that such a request is sent in. */
size_t embed_batches(const struct translate *t);
/* Appends the body of batch @i, which shares the blocks of the translated request @body. */
void embed_write_batch(const struct translate *t, const struct chunkq *body, size_t i,
                       struct chunkq *out);
/* Adds the response to a batch other than the last, which goes to translate_document(). Returns
 * Q_EPROTO for an unusable response. */
int embed_add_batch(struct translate *t, struct slice response);

/* --- embed_base64.c: for servers with OpenAI's API that ignore `encoding_format` --- */

enum embed_encoding { EMBED_UNKNOWN, EMBED_FLOATS, EMBED_BASE64 };
/* Tells the encoding from the first bytes of a response. */
enum embed_encoding embed_encoding_of(struct slice head);
bool embed_asks_for_base64(struct body request);
/* Appends @response with every list of numbers in base64, or returns Q_EPROTO. */
int embed_to_base64(struct slice response, struct buf *out);

#endif /* NODE_LLM_TRANSLATE_EMBED_H_ */

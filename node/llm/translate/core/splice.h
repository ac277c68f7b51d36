/* Keeps long message texts, tool descriptions, media and signatures out of translation. The middle
 * of each one is a gap in the request (base/http/jsongaps.h), so the text, data or signature of a
 * conv_part, or the description of a conv_tool, may contain a marker in its place. Copying, joining
 * and trimming such a text, and testing its first 32 bytes (16 of data), need no care. Code that
 * reads more of it must call splice_whole_text() first. The data of a text file is always whole. */
#ifndef NODE_LLM_TRANSLATE_CORE_SPLICE_H_
#define NODE_LLM_TRANSLATE_CORE_SPLICE_H_

#include "base/http/jsongaps.h"
#include "node/llm/dialect/dialect.h"
#include "node/llm/translate/core/conv.h"

/* Initializes @g with a gap for each long string of @body that is probably such a text. */
void splice_init(struct jsongaps *g, enum dialect d, const struct chunkq *body,
                 const struct jsonindex *index);
/* The same without media and signatures, for edits within one dialect, which read signatures. */
void splice_init_texts(struct jsongaps *g, enum dialect d, const struct chunkq *body,
                       const struct jsonindex *index);
/* Checks that the reader has put every gap into a part or a tool, and nowhere else. Otherwise it
 * fills the other gaps and returns false, and the request must be read again. */
bool splice_confirm(const struct conv *c);
/* Fills all gaps. Returns false if there were none left. */
bool splice_give_up(struct jsongaps *g);
/* Returns @text with the original bytes in place of its markers. */
struct slice splice_whole_text(const struct conv *c, struct slice text);

#endif /* NODE_LLM_TRANSLATE_CORE_SPLICE_H_ */

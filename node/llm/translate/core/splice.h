/* Keeps long message texts, tool descriptions, media and signatures out of translation. The middle
 * of each one is omitted from the request (base/body/bulk.h), so the text, data or signature of a
 * conv_part, or the description of a conv_tool, may contain a placeholder. Copying, joining
 * and trimming such a text, and testing its first 32 bytes (16 of data), need no care. Code that
 * reads more of it must call splice_whole_text() first. The data of a text file is always whole. */
#ifndef NODE_LLM_TRANSLATE_CORE_SPLICE_H_
#define NODE_LLM_TRANSLATE_CORE_SPLICE_H_

#include "base/body/bulk.h"
#include "node/llm/dialect/dialect.h"
#include "node/llm/translate/core/conv.h"

/* Initializes @e so that it omits each long string of @request that is probably such a text. */
void splice_init(struct body_edit *e, enum dialect d, struct body request);
/* The same without media and signatures, for edits within one dialect, which read signatures. */
void splice_init_texts(struct body_edit *e, enum dialect d, struct body request);
/* Checks that the reader has put every placeholder into a part or a tool, and nowhere else.
 * Otherwise it takes the other omissions back and returns false, and the request must be read
 * again. */
bool splice_confirm(const struct conv *c);
/* Takes all omissions back. Returns false if there were none left. */
bool splice_give_up(struct body_edit *e);
/* Returns @text with the original bytes in place of its placeholders. */
struct slice splice_whole_text(const struct conv *c, struct slice text);

#endif /* NODE_LLM_TRANSLATE_CORE_SPLICE_H_ */

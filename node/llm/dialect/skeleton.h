/* Views of a scanned request without its bulk, for code that looks at its structure or edits it.
 * Thread: the one that owns the scan. */
#ifndef NODE_LLM_DIALECT_SKELETON_H_
#define NODE_LLM_DIALECT_SKELETON_H_

#include "base/http/jsongaps.h"
#include "node/llm/dialect/dialect.h"

/* Returns @body with its long texts, descriptions, tool arguments, signatures and media cut short.
 * Each keeps at least its first 32 bytes. All other strings, such as IDs, stay whole.
 *
 * @s keeps the result for later callers, until it is reset or skeleton_release() is called.
 * The pointer is NULL if @s has not scanned @body. */
struct slice skeleton_of(const struct chat_scan *s, const struct chunkq *body);
/* The same for the index of @body, which may be NULL. */
struct slice skeleton_of_index(struct jsonindex *x, const struct chunkq *body);
void skeleton_release(const struct chat_scan *s); /* Accepts NULL. */

/* Initializes @g so that one number stands for the messages in their list, if there are any. */
void skeleton_gap_messages(struct jsongaps *g, const struct chat_scan *s,
                           const struct chunkq *body);
/* Initializes @g with a gap for the rest of each text that a skeleton cuts. With @of_media, it also
 * leaves out media after their first kilobytes. Those gaps have no escapes, so their size is
 * exact. */
void skeleton_gap_tails(struct jsongaps *g, const struct chat_scan *s, const struct chunkq *body,
                        bool of_media);

#endif /* NODE_LLM_DIALECT_SKELETON_H_ */

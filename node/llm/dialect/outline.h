/* The structure of a scanned request, and its settings without its bulk. */
#ifndef NODE_LLM_DIALECT_OUTLINE_H_
#define NODE_LLM_DIALECT_OUTLINE_H_

#include "base/arena.h"
#include "base/http/jsonindex.h"
#include "node/llm/dialect/dialect.h"

/* Returns the index of @body, or NULL if @s is NULL, is split or has not scanned it. */
struct jsonindex *chat_scan_index(const struct chat_scan *s, const struct chunkq *body);
/* Moves the parser and the index, which are most of the memory of @s, to a new scan and returns
 * that. @s keeps its facts, at the same address, and can otherwise only be freed. */
struct chat_scan *chat_scan_split(struct chat_scan *s);
/* Whether chat_scan_split() has left only the facts. */
bool chat_scan_is_split(const struct chat_scan *s);

/* Feeds @body up to its first error, which chat_scan_end() repeats. */
int chat_scan_feed_all(struct chat_scan *s, const struct chunkq *body);
/* Like chat_scan_feed(), for the inside of a string that another scan has validated. Consecutive
 * calls must together cover whole escapes. */
void chat_scan_feed_text(struct chat_scan *s, struct slice text);
/* Returns @body with empty lists in place of its messages, input and tools. */
struct slice chat_outline(const struct chat_scan *s, const struct chunkq *body, struct arena *a);
/* Returns a request that has only the `generationConfig` of the Gemini request @body. */
struct slice scan_path_outline(const struct chat_scan *s, const struct chunkq *body,
                               struct arena *a);

#endif /* NODE_LLM_DIALECT_OUTLINE_H_ */

/* Scans an edited request with the help of its earlier scan. */
#ifndef NODE_LLM_DIALECT_RESCAN_H_
#define NODE_LLM_DIALECT_RESCAN_H_

#include "node/llm/dialect/dialect.h"

/* Feeds @s all of @body, the result of body_edit_finish(). @before is the scan of the old body, or
 * NULL. chat_scan_end() reports errors. */
void chat_scan_feed_edit(struct chat_scan *s, const struct chat_scan *before,
                         const struct body_edit *e, const struct chunkq *body);

#endif /* NODE_LLM_DIALECT_RESCAN_H_ */

/* Remembers what was found in each message, so that a turn parses only its new ones.
 * Thread: any. */
#ifndef NODE_LLM_BOUND_PREFIX_MEMO_H_
#define NODE_LLM_BOUND_PREFIX_MEMO_H_

#include "node/llm/bound/prefix_part.h"

struct prefix_memo;
struct prefix_memo *prefix_memo_new(void);
void prefix_memo_free(struct prefix_memo *m); /* Accepts NULL. */
/* Fills in those of the @n @parts whose @keys are known. No client may be able to predict a key. */
void prefix_memo_get(struct prefix_memo *m, const struct sip_id *keys, struct prefix_part *parts,
                     size_t n);
void prefix_memo_put(struct prefix_memo *m, struct sip_id key, const struct prefix_part *part);

#endif /* NODE_LLM_BOUND_PREFIX_MEMO_H_ */

/* The members of a provider's request that control reasoning. Without them, a model reasons as it
 * does by default. Pure. */
#ifndef NODE_LLM_TRANSLATE_REPAIR_CONTROLS_H_
#define NODE_LLM_TRANSLATE_REPAIR_CONTROLS_H_

#include "node/llm/dialect/dialect.h"

/* Their paths in all APIs; see patch.h. The list ends with NULL. */
extern const char *const controls_paths[];

/* Returns what a client of @d calls them. */
const char *controls_name(enum dialect d);
/* Whether @text mentions them. */
bool controls_are_named(struct slice text);
/* Whether they only turn reasoning off in the request @settings. */
bool controls_are_off(struct slice settings);

#endif /* NODE_LLM_TRANSLATE_REPAIR_CONTROLS_H_ */

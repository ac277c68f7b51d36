/* Moves the reasoning controls of a Chat Completions request that is not translated into the fields
 * that its provider has instead. */
#ifndef NODE_LLM_TRANSLATE_FIT_REASONING_NATIVE_H_
#define NODE_LLM_TRANSLATE_FIT_REASONING_NATIVE_H_

#include "base/arena.h"
#include "node/llm/translate/core/target.h"

/* Whether the provider may ignore or reject the usual controls. */
static inline bool fit_has_own_reasoning(const struct model_profile *p)
{
    return p->reasoning_on.n + p->reasoning_off.n + p->effort_field.n > 0;
}

/* Returns NULL if the provider understands @settings as they are. Otherwise it appends the new
 * settings to @out, and returns the names of the controls that were not honored, which may be none.
 * With @routed, reasoning also gives way to a forced tool call that would be rejected. */
const char *fit_native_reasoning(struct arena *a, struct slice settings,
                                 const struct translate_target *to, bool routed, struct buf *out);

#endif /* NODE_LLM_TRANSLATE_FIT_REASONING_NATIVE_H_ */

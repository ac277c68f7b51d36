/* Fits a request whose client and provider use the same dialect. */
#ifndef NODE_LLM_TRANSLATE_FIT_NATIVE_H_
#define NODE_LLM_TRANSLATE_FIT_NATIVE_H_

#include "base/arena.h"
#include "node/llm/translate/core/target.h"

enum {
    FIT_SETTINGS = 1, /* The output limit, reasoning controls, sampling parameters and user ID. */
    FIT_CALL_IDS = 2  /* Tool call IDs that the model rejects are hashed. Not for Gemini. */
};

/* Returns NULL if the model accepts @body as it is. Otherwise it returns the names of the fields
 * that it changed, and appends the new body to @out unless that is NULL. @to must have a
 * profile. */
const char *fit_native(struct arena *a, struct slice body, const struct translate_target *to,
                       unsigned what, struct buf *out);
/* Returns false if the model accepts the call IDs of all tool results in @body. It does not parse,
 * so it is much cheaper than FIT_CALL_IDS. */
bool fit_native_suspects_ids(struct body request, const struct translate_target *to);

#endif /* NODE_LLM_TRANSLATE_FIT_NATIVE_H_ */

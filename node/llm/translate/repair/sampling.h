/* The sampling settings in a provider's request. They only shape the choice of tokens, so a request
 * can do without them. No limit, safety setting or restriction belongs here. */
#ifndef NODE_LLM_TRANSLATE_REPAIR_SAMPLING_H_
#define NODE_LLM_TRANSLATE_REPAIR_SAMPLING_H_

#include "base/arena.h"
#include "node/llm/dialect/dialect.h"

enum sampling_setting {
    SAMPLING_TEMPERATURE,
    SAMPLING_TOP_P,
    SAMPLING_TOP_K,
    SAMPLING_FREQUENCY_PENALTY,
    SAMPLING_PRESENCE_PENALTY,
    SAMPLING_SEED,
    SAMPLING_MIN_P,
    SAMPLING_TOP_A,
    SAMPLING_TYPICAL_P,
    SAMPLING_REPETITION_PENALTY,
    SAMPLING_N_
};

/* Returns what a client of @d calls the setting. */
const char *sampling_name(enum dialect d, enum sampling_setting s);
/* Returns where a request of @d has it; see patch.h. */
const char *sampling_path(struct arena *a, enum dialect d, enum sampling_setting s);
/* Whether @text has its name as a word, in any usual spelling. */
bool sampling_is_named(struct slice text, enum sampling_setting s);

#endif /* NODE_LLM_TRANSLATE_REPAIR_SAMPLING_H_ */

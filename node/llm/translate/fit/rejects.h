/* Predicts from the profile whether a model rejects a request in its own API for a reason that the
 * translator repairs. It does not parse, and reads only what the profile restricts. */
#ifndef NODE_LLM_TRANSLATE_FIT_REJECTS_H_
#define NODE_LLM_TRANSLATE_FIT_REJECTS_H_

#include "base/body/body.h"
#include "node/llm/translate/core/target.h"

/* The order of the messages. @to must have a profile. */
bool fit_rejects_history(struct body request, const struct translate_target *to);
/* The types of a Responses request's tools. */
bool fit_rejects_tool_types(struct body request, const struct translate_target *to);
/* Tool names, strict tools, the tool choice, an effort beside tools, the output format, stop
 * sequences, and earlier calls without reasoning. */
bool fit_rejects_options(struct body request, const struct translate_target *to);

#endif /* NODE_LLM_TRANSLATE_FIT_REJECTS_H_ */

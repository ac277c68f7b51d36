/* Predicts from the profile whether a model may reject a request in its own API. Each function
 * returns the groups of rules (FIT_*) that must look at it. They do not parse, and read only what
 * the profile restricts. */
#ifndef NODE_LLM_TRANSLATE_FIT_REJECTS_H_
#define NODE_LLM_TRANSLATE_FIT_REJECTS_H_

#include "base/body/body.h"
#include "node/llm/translate/core/target.h"

/* The order of the messages. @to must have a profile. */
unsigned fit_rejects_history(struct body request, const struct translate_target *to);
/* The types of a Responses request's tools. */
unsigned fit_rejects_tool_types(struct body request, const struct translate_target *to);
/* The IDs of earlier calls, and their signatures. */
unsigned fit_rejects_call_ids(struct body request, const struct translate_target *to);
unsigned fit_rejects_signatures(struct body request, const struct translate_target *to);
/* Tool names, strict tools, the tool choice, an effort beside tools, the output format, stop
 * sequences, cache marks, and earlier calls without reasoning. */
unsigned fit_rejects_options(struct body request, const struct translate_target *to);
/* Checks only `tool_choice`, which is one of the options. */
unsigned fit_rejects_choice(struct body request, const struct translate_target *to);

#endif /* NODE_LLM_TRANSLATE_FIT_REJECTS_H_ */

/* The gate: the first step of every attempt, however its target was chosen. It checks the key's
 * allowed models and the required labels and regions. The filters' `target` phase follows it.
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_GATE_H_
#define NODE_PIPELINE_ATTEMPT_GATE_H_

#include "node/llm/fields/tools.h"
#include "node/pipeline/attempt/attempt.h"

extern const struct attempt_step attempt_gate_step;
/* Skips a target if the body that it would get breaks one of the request's restrictions. */
extern const struct attempt_step attempt_restrictions_step;

/* Passes to @cb each other model that the request asks the provider itself to use, as Anthropic's
 * `fallbacks` and OpenRouter's `models` do. A translation drops those members. Returns false,
 * with the error set, if there is too much to check. */
bool attempt_gate_other_models(struct attempt *a, chat_other_model_cb cb, void *arg);

#endif /* NODE_PIPELINE_ATTEMPT_GATE_H_ */

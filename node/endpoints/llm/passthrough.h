/* Operations that the passthrough APIs share: media, files, realtime and provider-native paths. */
#ifndef NODE_ENDPOINTS_LLM_PASSTHROUGH_H_
#define NODE_ENDPOINTS_LLM_PASSTHROUGH_H_

#include "node/pipeline/attempt/attempt.h"

/* A prepare() operation that refuses every provider except those with OpenAI's dialect. */
enum step_result passthrough_prepare(struct attempt *a);
/* A write_body() operation that sends the client's body unchanged. */
bool passthrough_write_body(struct attempt *a, struct chunkq *out);
/* Sets the facts of a call that names no model. @name takes the model's place in permissions and
 * logs. */
void passthrough_set_facts(struct call *call, const char *name);
/* Refuses a call because the guardrail @name cannot inspect @what at all. */
enum step_result passthrough_refuse_guardrail(struct call *call, struct slice name,
                                              const char *what);

#endif /* NODE_ENDPOINTS_LLM_PASSTHROUGH_H_ */

/* Makes the output limit hold at a server whose vendor is not known.
 *
 * Chat Completions has two fields for it. Some servers silently ignore `max_completion_tokens`,
 * whereas those that lack `max_tokens` say so. The older field is therefore tried first.
 * Thread: worker, except output_limit_field(). */
#ifndef NODE_PIPELINE_ATTEMPT_PREPARE_OUTPUT_LIMIT_H_
#define NODE_PIPELINE_ATTEMPT_PREPARE_OUTPUT_LIMIT_H_

#include "node/pipeline/attempt/attempt.h"

/* Returns a hash of the target. The models behind one proxy can differ, so each has its own. */
uint64_t output_limit_target(const struct attempt *a);
/* Returns the only field that may carry the limit, or NULL if the client's choice stays. */
const char *output_limit_field(const struct attempt *a);
/* Returns the field for a request that the gateway writes itself. */
const char *output_limit_own_field(const struct attempt *a);
/* Whether the target is one of OpenAI's reasoning models, which reject `max_tokens`. */
bool output_limit_needs_newer(const struct attempt *a);
/* If the error @body rejects that field, sends the request with the other and returns true. */
bool output_limit_retry(struct attempt *a, struct slice body);
/* Returns an error if a stream has passed its limit and should be cut off, or else NULL. */
const struct response_error *output_limit_check_stream(struct attempt *a);
/* Reports a complete response that has passed its limit. */
void output_limit_check_usage(struct attempt *a, uint64_t output_tokens);

#endif /* NODE_PIPELINE_ATTEMPT_PREPARE_OUTPUT_LIMIT_H_ */

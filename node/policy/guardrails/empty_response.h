/* Detects a response, in any dialect, that finished without any output. A JSON Schema check needs
 * this, because such a response has no text that could fail it. Does no I/O. */
#ifndef NODE_POLICY_GUARDRAILS_EMPTY_RESPONSE_H_
#define NODE_POLICY_GUARDRAILS_EMPTY_RESPONSE_H_

#include "base/json.h"

struct empty_response {
    bool has_output; /* The model produced text, a tool call or a refusal. */
    /* It stopped normally or at the token limit; errors and filters report themselves. */
    bool finished;
};

/* Call this for every object of the response or of its events. */
void empty_response_observe(struct empty_response *s, yyjson_val *o);

#endif /* NODE_POLICY_GUARDRAILS_EMPTY_RESPONSE_H_ */

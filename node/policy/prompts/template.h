/* A prompt that the cluster keeps becomes a request. One pass over its texts, then they are written
 * as JSON: a value can neither break out of its text nor name another one. Pure; fuzzed. */
#ifndef NODE_POLICY_PROMPTS_TEMPLATE_H_
#define NODE_POLICY_PROMPTS_TEMPLATE_H_

#include "base/json.h"
#include "base/spec/prompt.h"

/* @text as a request for chat completions. @variables: an object, or NULL. Q_EINVAL: *ret_name is
 * missing, or is no text. Q_ETOOBIG: @out is full. */
int template_write(const struct spec_prompt_text *text, yyjson_val *variables, struct buf *out,
                   struct slice *ret_name);

/* What the client says in @own beside the prompt counts before what @base says, and its messages
 * follow those there. @list: "messages", or "input" of the Responses API. False: @base is odd. */
bool template_join(struct slice base, struct slice model, yyjson_val *own, const char *list,
                   struct buf *out);

#endif /* NODE_POLICY_PROMPTS_TEMPLATE_H_ */

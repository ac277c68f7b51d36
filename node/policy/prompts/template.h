/* Renders a stored prompt into a request. Variables are substituted in one pass before JSON
 * encoding, so a value can neither escape its string nor refer to another variable. Does no I/O;
 * fuzzed. */
#ifndef NODE_POLICY_PROMPTS_TEMPLATE_H_
#define NODE_POLICY_PROMPTS_TEMPLATE_H_

#include "base/json.h"
#include "base/spec/prompt.h"

/* Renders @text as a chat completions request. @variables is an object or NULL. Returns Q_EINVAL if
 * the variable *@ret_name is missing or not usable as text, or Q_ETOOBIG if @out is full. */
int template_write(const struct spec_prompt_text *text, yyjson_val *variables, struct buf *out,
                   struct slice *ret_name);

/* Merges the client's @request into the rendered prompt @base. The client's members win, and its
 * messages follow the prompt's. @list is "messages", or "input" for the Responses API. Returns
 * false if @base is not a JSON object. */
bool template_join(struct slice base, struct slice model, yyjson_val *request, const char *list,
                   struct buf *out);

#endif /* NODE_POLICY_PROMPTS_TEMPLATE_H_ */

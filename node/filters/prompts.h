/* Expands a prompt that the cluster stores into an ordinary request. Clients name one in several
 * ways:
 *
 *   OpenAI      "prompt": {"id": .., "version": .., "variables": {..}} in the Responses API
 *   OpenRouter  "model": "@preset/NAME"
 *   LiteLLM     "prompt_id", "prompt_variables", "prompt_version", "prompt_label"
 *   Portkey     in the path; see node/endpoints/llm/prompt_completions.c
 *
 * The client's own fields override the prompt's, and its messages follow the prompt's. In the
 * Responses API an unknown id is left for the provider to resolve. */
#ifndef NODE_FILTERS_PROMPTS_H_
#define NODE_FILTERS_PROMPTS_H_

#include "node/pipeline/call/call.h"

/* Expands the prompt @name, "NAME" or "NAME@VERSION", with the variables and other fields of the
 * request's body. Initializes @ret with the resulting body. Returns false after req_fail(). */
bool prompts_filter_expand(struct req *r, struct slice name, struct buf *ret);
/* Resolves the prompts that @text of the prompt @name includes, as the caller's key sees them. On
 * Q_EINVAL, @err continues "The prompt NAME ...". */
int prompts_filter_include(struct req *r, struct slice name, struct spec_prompt_text *text,
                           struct errmsg *err);

#endif /* NODE_FILTERS_PROMPTS_H_ */

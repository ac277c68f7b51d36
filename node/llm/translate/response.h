/* What translating a response has found out, for failover and for the request's record. */
#ifndef NODE_LLM_TRANSLATE_RESPONSE_H_
#define NODE_LLM_TRANSLATE_RESPONSE_H_

#include "node/llm/dialect/error_read.h"
#include "node/llm/translate/translate.h"

/* Returns the provider's error, or why its generation failed. It is NULL if there is neither, or
 * if @t is NULL. */
const struct error_report *translate_failure(const struct translate *t);
/* Whether a content filter or the model refused. */
bool translate_is_filtered(const struct translate *t);
/* Whether a choice ended for a reason that is not known. @t may be NULL. */
bool translate_is_uncertain(const struct translate *t);
/* Returns what the client's dialect could not carry, such as "response.executableCode". */
const char *translate_left_out(const struct translate *t);
/* Returns the size of the output that earlier batches have left for translate_document(). */
size_t translate_held_bytes(const struct translate *t);
/* Sets the clock that says when the response was completed. Without one it takes no time. */
struct clock;
void translate_use_clock(struct translate *t, struct clock *clock);
/* For a client of the Responses API, returns the JSON members that name the response and repeat its
 * settings. Returns "" for other clients, or if @t is NULL. */
struct slice translate_response_head(const struct translate *t);

#endif /* NODE_LLM_TRANSLATE_RESPONSE_H_ */

/* Recognizes an error that speaks of a guardrail, a policy or safety, in any wording. Companies put
 * their own filters in front of vendors, so no list of errors could be complete. Pure; fuzzed. */
#ifndef NODE_LLM_DIALECT_ERROR_POLICY_H_
#define NODE_LLM_DIALECT_ERROR_POLICY_H_

#include <stdbool.h>

#include "base/slice.h"

/* @text is in lower case, and may be JSON, HTML or prose. */
bool error_policy_is_named(struct slice text);
/* Whether @message, in any case, hints at a filter with words such as "blocked" or "sensitive". */
bool error_policy_is_hinted(struct slice message);
/* Returns a hash of @message without the words that have digits, such as request ids. */
uint64_t error_wording(struct slice message);
/* Returns what precedes the first place where @text repeats the request or the model's output. */
struct slice error_before_echo(struct slice text);
/* Whether @text contains one of the @phrases, which are separated by |. */
bool error_has_phrase(struct slice text, const char *phrases);

#endif /* NODE_LLM_DIALECT_ERROR_POLICY_H_ */

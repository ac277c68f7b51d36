/* The first sentence of a refusal by a budget or a rate limit. A person reads it in a chat window,
 * so it names no resource, field or command. The texts are in the request's arena. Thread:
 * worker. */
#ifndef NODE_PIPELINE_ATTEMPT_MONEY_HEADLINE_H_
#define NODE_PIPELINE_ATTEMPT_MONEY_HEADLINE_H_

#include "node/pipeline/attempt/money/rate_limit.h"

/* @b is NULL if it is not known. @limit is its text, or NULL if the caller may not see that. */
const char *headline_of_budget(const struct req *r, const struct view_budget *b,
                               const struct gov_refusal *why, const char *limit);
const char *headline_of_limit(const struct req *r, const struct permit_refusal *why,
                              int64_t retry_after_s);

#endif /* NODE_PIPELINE_ATTEMPT_MONEY_HEADLINE_H_ */

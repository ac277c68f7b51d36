/* What refusal.c and refusal_advice.c share. */
#ifndef NODE_PIPELINE_ATTEMPT_MONEY_REFUSAL_I_H_
#define NODE_PIPELINE_ATTEMPT_MONEY_REFUSAL_I_H_

#include "node/pipeline/attempt/money/rate_limit.h"

bool refusal_is_child_amount(const struct req *r, const struct gov_refusal *why);
bool refusal_shows_need(const struct req *r, const struct gov_refusal *why);
/* Returns an amount for people, with its unit. Dollars keep their cents, and three digits below one
 * dollar. What is needed is rounded up and what is there down, so that the two never look equal. */
const char *refusal_amount(struct req *r, enum unit unit, i128 amount, bool up);
/* Returns the advice for the record, which starts with the arithmetic, or NULL if that would add
 * nothing to the client's message. */
const char *refusal_advise(struct attempt *a, const struct view_budget *b, struct gov_refusal *why,
                           struct refusal_advice *ret);

#endif /* NODE_PIPELINE_ATTEMPT_MONEY_REFUSAL_I_H_ */

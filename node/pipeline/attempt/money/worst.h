/* The most that a response without usage can have cost. Rate limits count it, and hard budgets
 * count as doubt what it has beyond the estimate. It is never billed. Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_MONEY_WORST_H_
#define NODE_PIPELINE_ATTEMPT_MONEY_WORST_H_

#include "node/pipeline/attempt/attempt.h"

/* No model that hides its output generates faster than this. */
#define HIDDEN_TOKENS_PER_SECOND 1000

/* @charge is CHARGE_OBSERVED or CHARGE_BOUND. */
struct bound worst_case(struct attempt *a, enum attempt_charge charge);
/* The worst case if the provider has stopped when its side broke the connection. */
struct bound worst_until_break(const struct attempt *a);
/* The worst case of the attempt's probe. */
struct bound worst_of_probe(const struct attempt *a);
/* Under a hard budget, for a response whose usage @u covers only some of its choices. */
struct bound worst_of_choices(const struct attempt *a, const struct chat_usage *u);
/* Returns a bound on the tokens that the model may have generated so far without showing them. It
 * does not depend on budgets. */
uint64_t worst_output_unseen(const struct attempt *a);

#endif /* NODE_PIPELINE_ATTEMPT_MONEY_WORST_H_ */

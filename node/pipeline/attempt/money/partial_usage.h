/* Usage that covers only some of a response's choices; node/llm/dialect/tally.h has the evidence.
 * The cost is the least that the response shows, and the rest of the worst case is doubt.
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_MONEY_PARTIAL_USAGE_H_
#define NODE_PIPELINE_ATTEMPT_MONEY_PARTIAL_USAGE_H_

#include "node/pipeline/attempt/attempt.h"

/* Starts to check the response to a request for several choices. */
void partial_usage_begin(struct attempt *a);
/* Returns whether *@usage is partial, and then replaces it. Only with a->reservation.tally. */
bool partial_usage_complete(struct attempt *a, const struct chat_usage **usage);
/* Adds the doubt to @actual, the cost of the completed @u, and charges the rate limits. */
void partial_usage_settle(struct attempt *a, const struct chat_usage *u, struct gov_actual *actual);

#endif /* NODE_PIPELINE_ATTEMPT_MONEY_PARTIAL_USAGE_H_ */

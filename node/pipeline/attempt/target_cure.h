/* The cures (base/wording/cure.h) that change an attempt's model or route. Each adds its cure to
 * the error that attempt_error() has just set. Thread: worker, or a borrower. */
#ifndef NODE_PIPELINE_ATTEMPT_TARGET_CURE_H_
#define NODE_PIPELINE_ATTEMPT_TARGET_CURE_H_

#include "node/pipeline/attempt/attempt.h"

/* Returns the changes that price the model, and its prompt cache. */
const char *target_cure_prices(struct attempt *a);
/* Only the vendor knows a price or a model's limit, so @changes have a word in capitals for it. */
void target_cure_model(struct attempt *a, const char *changes);
/* For a service tier without a price. */
void target_cure_tier(struct attempt *a);
/* For a parameter that `unsupported: drop` would leave out. */
void target_cure_drop(struct attempt *a);

#endif /* NODE_PIPELINE_ATTEMPT_TARGET_CURE_H_ */

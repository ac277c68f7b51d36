/* Applies a model's off-peak prices to the usage of a response. Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_MONEY_OFF_PEAK_H_
#define NODE_PIPELINE_ATTEMPT_MONEY_OFF_PEAK_H_

#include "node/pipeline/attempt/attempt.h"

void off_peak_set_tier(const struct attempt *a);

/* Must precede each calculation of the cost, because peak hours can begin during a response. */
static inline void off_peak_apply(const struct attempt *a)
{
    if (a->price != NULL && a->price->peak_hours.n > 0 && a->relay.parser != NULL) {
        off_peak_set_tier(a);
    }
}

#endif /* NODE_PIPELINE_ATTEMPT_MONEY_OFF_PEAK_H_ */

/* What races and budgets need to know of a target's health. Each answer holds for the attempt's
 * team, its credential and its class of call (streamed or not, a long or a short prompt). A waiting
 * attempt asks again on each tick. Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_UPSTREAM_TARGET_HEALTH_H_
#define NODE_PIPELINE_ATTEMPT_UPSTREAM_TARGET_HEALTH_H_

#include "node/pipeline/attempt/attempt.h"

/* @a need not have its request any more. All is 0 for a target of which nothing is known. */
struct target_health target_health_of(const struct attempt *a);
/* One of its members, cheap enough for every request. */
bool target_health_is_suspect(const struct attempt *a);

#endif /* NODE_PIPELINE_ATTEMPT_UPSTREAM_TARGET_HEALTH_H_ */

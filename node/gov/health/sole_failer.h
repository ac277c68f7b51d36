/* Failures that only one caller has had may be provoked, or may be an outage of a target that
 * nobody else is using. A probe decides. Until it has, the node avoids the target for that caller,
 * and withholds the failures from the leader, so they open no breaker and no incident. If no probe
 * can decide, they count. Thread: any. */
#ifndef NODE_GOV_HEALTH_SOLE_FAILER_H_
#define NODE_GOV_HEALTH_SOLE_FAILER_H_

#include "node/gov/health/health.h"

bool sole_failer_needs_probe(const struct health_record *r, uint64_t now_us);
/* Whether the leader must not hear of the failures yet. */
bool sole_failer_is_pending(const struct health_record *r, uint64_t now_us);
/* Any probe of the target counts, as another caller who was served or has failed too. */
void sole_failer_on_probe(struct health_record *r, bool has_passed, uint64_t now_us);

#endif /* NODE_GOV_HEALTH_SOLE_FAILER_H_ */

/* The state of a provider's incident. Thread: Raft loop. */
#ifndef NODE_ADMIN_API_TARGETS_INCIDENTS_H_
#define NODE_ADMIN_API_TARGETS_INCIDENTS_H_

#include "node/admin/api/api_i.h"
#include "raft/state/incidents/incident.h"

/* Whether the symptoms of @i have ended, and the provider has served since. They also end when its
 * traffic merely stops. */
bool incidents_is_recovering(const struct call *c, const struct incident *i);

#endif /* NODE_ADMIN_API_TARGETS_INCIDENTS_H_ */

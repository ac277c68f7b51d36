/* The events of incidents (raft/state/incidents/incident.h): their words, and which of an outage's
 * events a webhook gets. */
#ifndef NODE_ADMIN_WEBHOOKS_INCIDENT_EVENT_H_
#define NODE_ADMIN_WEBHOOKS_INCIDENT_EVENT_H_

#include "base/json.h"
#include "raft/state/fsm.h"

/* Says what failed, since when, and where the traffic went. @incident has the members of
 * incident_write() and `provider`. */
void incident_event_text(yyjson_val *incident, struct buf *out);
/* The same without the provider and the times, which a page shows in its viewer's zone. */
void incident_event_describe(yyjson_val *incident, struct buf *out);

/* Whether @e is a breaker's event, and a webhook for @events gets its incident's instead. */
bool incident_event_covers(uint32_t events, const struct event_view *e);

#endif /* NODE_ADMIN_WEBHOOKS_INCIDENT_EVENT_H_ */

/* The events of incidents (raft/state/incidents/incident.h): their words, and which of an outage's
 * events a webhook gets. */
#ifndef NODE_ADMIN_WEBHOOKS_INCIDENT_EVENT_H_
#define NODE_ADMIN_WEBHOOKS_INCIDENT_EVENT_H_

#include "base/json.h"
#include "raft/state/fsm.h"

/* Says what failed, since when, and where the traffic went. @incident has the members of
 * incident_write() and `provider`. */
void incident_event_text(yyjson_val *incident, struct buf *out);

/* Returns false if a webhook for @events learns from another event what @e says.
 *
 * A webhook that takes both kinds gets the incident's events in place of its breakers'. But one
 * that @expects_breakers may be a program from before incidents, which acts on those types. So
 * @e becomes a breaker's event if the incident began with errors. Until
 * CORRECTION_INCIDENT_EVENTS, such a webhook gets the breakers' own events instead. */
bool incident_event_select(const struct fsm *f, uint32_t events, bool expects_breakers,
                           struct event_view *e);

#endif /* NODE_ADMIN_WEBHOOKS_INCIDENT_EVENT_H_ */

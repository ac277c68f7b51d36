/* An event of the state machine as JSON: what the event stream, the list and webhooks say of it. */
#ifndef NODE_ADMIN_WEBHOOKS_EVENT_H_
#define NODE_ADMIN_WEBHOOKS_EVENT_H_

#include "base/json.h"
#include "raft/state/fsm.h"

const char *event_type(const struct event_view *e); /* "budget.alert" */
/* {"id":"12","type":"budget.alert","at":...,"budget":...,...}: one line, no newline. */
void event_json(const struct event_view *e, struct jsonw *w);

#endif /* NODE_ADMIN_WEBHOOKS_EVENT_H_ */

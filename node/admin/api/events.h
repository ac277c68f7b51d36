/* Who follows the event stream on this node. Thread: raft; the streams themselves are calls of the
 * admin API, on its worker. */
#ifndef NODE_ADMIN_API_EVENTS_H_
#define NODE_ADMIN_API_EVENTS_H_

#include "base/list.h"

struct events {
    struct list watchers; /* Calls that have been told everything there is so far. */
};
void events_init(struct events *e);
/* From consensus_hooks.applied: wakes the watchers when there is something new. */
void events_on_applied(struct events *e);

#endif /* NODE_ADMIN_API_EVENTS_H_ */

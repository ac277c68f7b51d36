/* Finds the alerts that no webhook would deliver. Thread: any that may read the state. */
#ifndef NODE_ADMIN_ALERTS_AUDIENCE_H_
#define NODE_ADMIN_ALERTS_AUDIENCE_H_

#include "raft/state/fsm.h"

struct audience {
    /* Set by the caller. The rest starts as zero. */
    const struct fsm *f;
    struct arena *arena;
    struct audience_hook *hooks; /* All webhooks, which are parsed only once. */
    bool is_loaded;
};

/* Returns a warning if nobody is notified when the stored alert @name fires, and otherwise NULL. */
const char *audience_warning(struct audience *a, struct slice name);

#endif /* NODE_ADMIN_ALERTS_AUDIENCE_H_ */

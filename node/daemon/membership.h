/* Connects the node's settings and stores to the cluster's membership. */
#ifndef NODE_DAEMON_MEMBERSHIP_H_
#define NODE_DAEMON_MEMBERSHIP_H_

#include "node/daemon/node.h"

/* Fills in how this node joins, and how it treats silent members when it leads. */
void membership_configure(const struct config *c, struct consensus_cfg *ret);
/* These are consensus_hooks, whose argument is the node. */
bool membership_holds_data(void *arg, const struct member *m);
bool membership_has_last_copy(void *arg, const struct member *m);

#endif /* NODE_DAEMON_MEMBERSHIP_H_ */

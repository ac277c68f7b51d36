/* Decides which changes of resources go through while the node's disk is nearly full: those that
 * take access away or free space. Thread: raft. */
#ifndef NODE_ADMIN_API_RELIEF_H_
#define NODE_ADMIN_API_RELIEF_H_

#include "node/admin/api/api_i.h"

#define RELIEF_REFUSAL                                                                             \
    "The disk of this node is nearly full, so it accepts only revocations, deletions and changes " \
    "that free space. Free some space, or use another node."

/* Whether c->change.ops create nothing, and at least one of them deletes or restricts a
 * resource. */
bool relief_allows(struct call *c);

#endif /* NODE_ADMIN_API_RELIEF_H_ */

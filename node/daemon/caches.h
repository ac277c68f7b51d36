/* Starts the response cache and the store of response items from the node's configuration. Both
 * have an encrypted copy on disk. */
#ifndef NODE_DAEMON_CACHES_H_
#define NODE_DAEMON_CACHES_H_

#include "node/daemon/node.h"
#include "node/policy/items/item_store.h"

void caches_start(struct node *n);

#endif /* NODE_DAEMON_CACHES_H_ */

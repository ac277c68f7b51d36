/* Connects the store of authored data to a node. The hooks are those of struct consensus_hooks, and
 * their argument is the struct node. Thread: raft. */
#ifndef NODE_DAEMON_AUTHORED_HOOKS_H_
#define NODE_DAEMON_AUTHORED_HOOKS_H_

#include "node/daemon/node.h"

int authored_hooks_open(struct node *n, const uint8_t master[32], void (*on_fatal)(const char *why),
                        struct errmsg *err);
void authored_hooks_changed(void *arg, const struct authored_change *c);
bool authored_hooks_is_durable(void *arg, uint64_t seq);
bool authored_hooks_is_held(void *arg, uint64_t raft_id);

#endif /* NODE_DAEMON_AUTHORED_HOOKS_H_ */

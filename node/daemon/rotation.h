/* Follows what can be replaced while the node runs: the master key, certificates, and secrets in
 * files or in Vault. Thread: raft. */
#ifndef NODE_DAEMON_ROTATION_H_
#define NODE_DAEMON_ROTATION_H_

#include "node/daemon/node.h"

/* Sets n->rotation. Call it before anything reads those files or opens encrypted data. */
int rotation_new(struct node *n, struct errmsg *err);
struct view_secret_hooks rotation_secret_hooks(struct rotation *r);
struct master_key *rotation_master_key(struct rotation *r);
/* Follows the replicated state. Fails if the node lacks the active master key, and must stop. */
int rotation_on_applied(struct rotation *r, struct errmsg *err);
/* Call it once the workers run. */
void rotation_start(struct rotation *r);
/* Reads everything again at once, as SIGHUP asks. */
void rotation_reload(struct rotation *r);
/* Call it before the workers stop. */
void rotation_stop(struct rotation *r);
void rotation_free(struct rotation *r);

#endif /* NODE_DAEMON_ROTATION_H_ */

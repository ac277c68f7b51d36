/* quorated --restore FILE and --recover: a cluster begun anew on this node, offline
 * (raft/cluster/revive.h). Both say on stdout what was done, or would be; the exit code. */
#ifndef NODE_DAEMON_RECOVER_H_
#define NODE_DAEMON_RECOVER_H_

#include <stdbool.h>

#include "node/daemon/config.h"

int recover_from_file(const struct config *c, const char *file);
/* Without @i_know nothing is changed: it says what would be lost. */
int recover_from_disk(const struct config *c, bool i_know);
/* Waits for SIGTERM or SIGINT, and opens no data. */
int recover_pause(void);

#endif /* NODE_DAEMON_RECOVER_H_ */

/* The files that a node needs under Landlock. Thread: main. */
#ifndef NODE_DAEMON_CONFINE_PATHS_H_
#define NODE_DAEMON_CONFINE_PATHS_H_

#include "node/daemon/config.h"
#include "node/sandbox/landlock.h"

/* Creates the data directory if there is none. Fails if that, or a path that the operator has
 * listed, cannot be allowed. */
int confine_paths_allow(struct landlock *l, const struct config *c, const char *config_file,
                        struct errmsg *err);

#endif /* NODE_DAEMON_CONFINE_PATHS_H_ */

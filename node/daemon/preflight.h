/* `quorated --check`: everything that is in a configuration's files, without opening a port or the
 * data directory. */
#ifndef NODE_DAEMON_PREFLIGHT_H_
#define NODE_DAEMON_PREFLIGHT_H_

#include "node/daemon/config.h"

int preflight_check(const struct config *c, struct errmsg *err);

#endif /* NODE_DAEMON_PREFLIGHT_H_ */

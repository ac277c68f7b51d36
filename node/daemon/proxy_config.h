/* Turns the node's proxy settings into the rules of its HTTP client. */
#ifndef NODE_DAEMON_PROXY_CONFIG_H_
#define NODE_DAEMON_PROXY_CONFIG_H_

#include "base/spec/node.h"

/* Call it before other threads start. @c is borrowed for as long as connections are made. Logs a
 * warning if the environment names a proxy that is not used. */
int proxy_config_apply(const struct config *c, struct errmsg *err);

#endif /* NODE_DAEMON_PROXY_CONFIG_H_ */

/* Finds the development cluster that this user runs on this machine: that of script/server in the
 * current directory, or else the node of `quorated --dev`. Its settings become the defaults of the
 * QUORATE_ variables, and standard error says so. */
#ifndef CLIENT_LOCAL_H_
#define CLIENT_LOCAL_H_

#include "base/arena.h"
#include "client/args.h"

struct local_env {
    const char *gateways, *endpoint, *key;
};

/* Reads a cluster's file `env`. Returns false unless all its addresses are on this machine. */
bool local_parse(struct slice text, struct arena *a, struct local_env *ret);
/* Returns false, and does nothing, if none is running or anything names another cluster. */
bool local_use_running(const struct args *a);
/* Uses the current directory's cluster even if it cannot be seen to run, as in a container. */
void local_use_checkout(void);

#endif /* CLIENT_LOCAL_H_ */

/* The providers that `quorated --dev` creates from the vendors' key variables. Thread: raft. */
#ifndef NODE_DAEMON_DEV_PROVIDERS_H_
#define NODE_DAEMON_DEV_PROVIDERS_H_

#include "base/arena.h"
#include "raft/command/cmd.h"

struct node;

struct dev_providers {
    struct cmd_resource_op *ops; /* They create the providers; the keys are encrypted. */
    size_t n;
    const char *report; /* A line for each variable that is set. */
};

void dev_providers_find(struct node *n, struct arena *a, struct dev_providers *ret);

#endif /* NODE_DAEMON_DEV_PROVIDERS_H_ */

/* Finds what `apply --prune` deletes: the resources that belong to the files' owner and that the
 * files no longer hold. A resource names its owner in the field managed_by. */
#ifndef CLIENT_PRUNE_H_
#define CLIENT_PRUNE_H_

#include "client/file.h"

enum prune_use {
    PRUNE_PREVIEW, /* A deletion that needs --i-know is reported. */
    PRUNE_APPLY,   /* Such a deletion is refused. */
};

/* Adds the owner and the deletions to @f and to its body. Does nothing without --prune. Returns the
 * exit code. */
int prune_plan(struct cli *cli, struct file *f, enum prune_use use);

#endif /* CLIENT_PRUNE_H_ */

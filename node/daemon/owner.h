/* Keeps the data directory usable by the user that runs the node, also when root restores it. */
#ifndef NODE_DAEMON_OWNER_H_
#define NODE_DAEMON_OWNER_H_

#include "base/err.h"

/* If this process runs as root and @dir belongs to another user, files are created as that user
 * from now on. Root can still read everything. Call it before any thread starts. */
int owner_adopt(const char *dir, struct errmsg *err);
/* Prints what to do if @dir belongs to root, and the node runs as another user. */
void owner_advise(const char *dir);
/* Fails, with the remedy, if another user has left files in @dir that this one cannot use. */
int owner_check(const char *dir, struct errmsg *err);

#endif /* NODE_DAEMON_OWNER_H_ */

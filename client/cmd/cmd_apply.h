/* Applies a cluster file, for the commands that produce one. */
#ifndef CLIENT_CMD_CMD_APPLY_H_
#define CLIENT_CMD_CMD_APPLY_H_

#include "client/file.h"

/* Sends @f in as many revisions as its size needs, prints the result and returns the exit code. */
int cmd_apply_file(struct cli *cli, struct file *f);

#endif /* CLIENT_CMD_CMD_APPLY_H_ */

/* Settles what is presumed of a node, with the options --spent, --reason and --dry-run. */
#ifndef CLIENT_CMD_SETTLE_H_
#define CLIENT_CMD_SETTLE_H_

#include "client/cli.h"

/* Shows the amounts, and asks a person at a terminal to confirm them. @with_open includes the
 * leases that the node's removal will make presumed. */
int cmd_settle_preview(struct cli *cli, const char *name, bool with_open);
int cmd_settle_node(struct cli *cli, const char *name);

#endif /* CLIENT_CMD_SETTLE_H_ */

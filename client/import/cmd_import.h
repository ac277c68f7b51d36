/* The commands that import from other products. Each prints its own errors and returns the exit
 * code. */
#ifndef CLIENT_IMPORT_CMD_IMPORT_H_
#define CLIENT_IMPORT_CMD_IMPORT_H_

#include "client/cli.h"

int cmd_import_litellm(struct cli *cli);
int cmd_import_langfuse(struct cli *cli);
int cmd_import_helicone(struct cli *cli);

#endif /* CLIENT_IMPORT_CMD_IMPORT_H_ */

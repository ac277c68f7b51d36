/* The help and version commands. They return the exit code. */
#ifndef CLIENT_MAIN_CMD_HELP_H_
#define CLIENT_MAIN_CMD_HELP_H_

#include "client/cli.h"

int cmd_help(struct cli *cli);
int cmd_version(struct cli *cli);

#endif /* CLIENT_MAIN_CMD_HELP_H_ */

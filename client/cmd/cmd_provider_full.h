/* provider test --full. */
#ifndef CLIENT_CMD_CMD_PROVIDER_FULL_H_
#define CLIENT_CMD_CMD_PROVIDER_FULL_H_

#include "client/cli.h"

int cmd_provider_test_full(struct cli *cli);

#endif /* CLIENT_CMD_CMD_PROVIDER_FULL_H_ */

/* What `describe` adds for a model. */
#ifndef CLIENT_CMD_CMD_MODEL_H_
#define CLIENT_CMD_CMD_MODEL_H_

#include "client/cmd/cmd.h"

/* Fetches the price and profile of provider/model into *@ret. *@ret_model is NULL if the cluster
 * knows nothing about it. Returns the exit code. */
int cmd_model_fetch(struct cli *cli, const char *name, yyjson_val **ret, yyjson_val **ret_model);
/* Prints them as tables. */
void cmd_model_show(struct cli *cli, yyjson_val *model);

#endif /* CLIENT_CMD_CMD_MODEL_H_ */

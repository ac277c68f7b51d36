/* Shows what a change of prices does to last week's usage. */
#ifndef CLIENT_CMD_BILLING_CMD_PRICE_CHANGES_H_
#define CLIENT_CMD_BILLING_CMD_PRICE_CHANGES_H_

#include "client/file.h"

/* Prints the effect that applying @f would have, and returns the exit code. */
int cmd_price_changes_preview(struct cli *cli, const struct file *f);

#endif /* CLIENT_CMD_BILLING_CMD_PRICE_CHANGES_H_ */

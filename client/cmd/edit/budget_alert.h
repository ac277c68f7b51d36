/* Stores an alert that names what `alert create --at` has added to a budget. */
#ifndef CLIENT_CMD_EDIT_BUDGET_ALERT_H_
#define CLIENT_CMD_EDIT_BUDGET_ALERT_H_

#include "client/cmd/edit/draft.h"

/* Follows draft_write(), and does nothing for other drafts. The alert already works, and programs
 * rely on the command's output and exit code, so this reports only on stderr. */
void budget_alert_record(struct draft *d);
/* Lists the budgets' thresholds that none of @alerts names. They go to standard error, because
 * scripts take the rows of the table for resources. */
void budget_alert_note_unnamed(struct cli *cli, yyjson_val *alerts);

#endif /* CLIENT_CMD_EDIT_BUDGET_ALERT_H_ */

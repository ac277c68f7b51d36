/* What `budget status` shows on a terminal: plain words in at most 80 columns. */
#ifndef CLIENT_CMD_CMD_BUDGET_BRIEF_H_
#define CLIENT_CMD_CMD_BUDGET_BRIEF_H_

#include "base/buf.h"
#include "base/json.h"

/* @statuses is an array of the admin API's budget statuses, and summaries of `each`. */
void cmd_budget_brief(struct buf *out, yyjson_val *statuses, int64_t now_ms);
/* Writes the texts $limit, $spent, $left and $status for a budget of GET applies. */
struct arena;
void cmd_budget_brief_cells(struct jsonw *w, yyjson_val *budget, struct arena *a);

#endif /* CLIENT_CMD_CMD_BUDGET_BRIEF_H_ */

/* Spending that another gateway has counted. An account remembers the highest total that was
 * imported for that gateway's current period, and is charged only for an increase. A repeated or
 * older import therefore changes nothing, even after the account's own window has ended.
 * Thread: raft. */
#ifndef RAFT_STATE_LEDGER_IMPORT_H_
#define RAFT_STATE_LEDGER_IMPORT_H_

#include "raft/state/ledger.h"

/* Applies all of CMD_ADJUST_IMPORT or nothing. The result's revision counts the charged accounts.
 */
void ledger_import_apply(struct fsm *f, const struct cmd *c, struct fsm_result *ret);
/* Remembers a charge with the reason "import", which the importer's notes ask operators to make. */
void ledger_import_by_hand(struct fsm *f, const struct cmd *c, uint32_t wid);
/* Returns the highest total that was imported for the account of @it, if its period still runs. */
i128 ledger_import_highest(const struct fsm *f, const struct cmd_import *it, struct arena *a);
/* Whether the account of an idle value must outlast its window for the sake of an import. */
bool ledger_import_keeps(const struct fsm *f, struct slice budget);
void ledger_import_forget(struct fsm *f, struct slice budget);
/* Its override has ended with its budget, so an import may set one again. */
void ledger_import_forget_limit(struct fsm *f, struct slice budget);

#endif /* RAFT_STATE_LEDGER_IMPORT_H_ */

/* Warns of a prepaid budget that leaves keys of its team free to call without credit. Thread: raft.
 */
#ifndef NODE_ADMIN_ADVICE_ADVICE_PREPAID_H_
#define NODE_ADMIN_ADVICE_ADVICE_PREPAID_H_

#include "raft/state/fsm.h"

/* Returns the team that @budget, or the key that it names, belongs to; "" unless it is prepaid. */
struct slice advice_prepaid_team(const struct fsm *f, struct slice budget, struct arena *a);
/* Returns a sentence about the first key of @team that does not pay, or NULL. */
const char *advice_prepaid(const struct fsm *f, struct slice team, struct arena *a);

#endif /* NODE_ADMIN_ADVICE_ADVICE_PREPAID_H_ */

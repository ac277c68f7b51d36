/* Reads the account of one value of a budget with `each`, without opening it.
 * Thread: the owner of the state. */
#ifndef RAFT_STATE_EACH_FSM_EACH_READ_H_
#define RAFT_STATE_EACH_FSM_EACH_READ_H_

#include "raft/state/fsm.h"

/* Describes the account @child, PARENT/VALUE, as the value's next request would find it. Returns
 * Q_ENOTFOUND unless the parent has `each` and is not prepaid. */
int fsm_each_read_account(const struct fsm *f, struct slice child, struct account_view *ret);
/* The same at another time. Of an earlier one, it gives only `ends_at_ms`. */
int fsm_each_read_at(const struct fsm *f, struct slice child, int64_t at_ms,
                     struct account_view *ret);
/* Returns the account in which the user of PARENT/USER is counted, and any other @name as it is. */
struct slice fsm_each_read_name(const struct fsm *f, struct slice name, struct arena *a);

#endif /* RAFT_STATE_EACH_FSM_EACH_READ_H_ */

/* What the state says about memory: the servers' budgets, which they announce from
 * EACH_LEVEL_MEMORY on, and who has how many accounts. Pure. Thread: raft. */
#ifndef RAFT_FSM_MEMORY_H_
#define RAFT_FSM_MEMORY_H_

#include "raft/state/fsm.h"

/* Returns the smallest budget of a server, or UINT64_MAX if none has announced one. */
uint64_t fsm_memory_smallest(const struct fsm *f);
/* Returns the budget that a majority of the servers have at least, or UINT64_MAX. What cannot be
 * undone follows this one, so that one misconfigured server destroys nothing. */
uint64_t fsm_memory_of_majority(const struct fsm *f);

/* Counts accounts, and values of limits with `each`: all, or those that a team's clients created.
 * Without a team, the child keys are those of the key @root. Both take a step for each budget and
 * limit with `each`. */
uint64_t fsm_memory_accounts(const struct fsm *f);
uint64_t fsm_memory_accounts_of(const struct fsm *f, struct slice team, struct slice root);
/* Whether @value has an account, in use or idle, in a prepaid budget or in one with `each` that
 * @team uses, or is still counted by one of its limits. */
bool fsm_memory_knows(const struct fsm *f, struct slice team, struct slice value);

#endif /* RAFT_FSM_MEMORY_H_ */

/* A team's room in a budget with `each`. fsm_i.h declares how its values are counted. */
#ifndef RAFT_STATE_EACH_FSM_EACH_TEAM_H_
#define RAFT_STATE_EACH_FSM_EACH_TEAM_H_

#include "raft/state/fsm.h"

/* Whether @budget remembers the spending of as many values of @team as it may. */
bool fsm_each_team_keeps_most(const struct fsm *f, struct slice budget, struct slice team);
/* Returns the quota each_values as it applies to @team. It parses the team's spec. */
uint64_t fsm_each_team_limit(const struct fsm *f, struct slice team);

#endif /* RAFT_STATE_EACH_FSM_EACH_TEAM_H_ */

/* The ranking of a route with `strategy: quality`. It is the route's one condition, which each
 * report replaces. node/policy/quality defines its details. */
#ifndef RAFT_STATE_CONDITIONS_FSM_RANKING_H_
#define RAFT_STATE_CONDITIONS_FSM_RANKING_H_

#include "raft/state/fsm.h"

/* Returns the details, which are valid until the next apply, or "". */
struct slice fsm_ranking(const struct fsm *f, struct slice route);

/* For the state machine. Another `preferred` in the details causes an event. */
void fsm_ranking_apply(struct fsm *f, const struct cmd_condition *c, struct fsm_result *ret);

#endif /* RAFT_STATE_CONDITIONS_FSM_RANKING_H_ */

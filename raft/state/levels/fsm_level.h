/* The cluster's feature level, and the hold that keeps it from rising by itself.
 *
 * A hold at level N is stored as the invitation of a member named "hold-level-N" that never joins.
 * Thread: raft. */
#ifndef RAFT_FSM_LEVEL_H_
#define RAFT_FSM_LEVEL_H_

#include "base/levels.h"
#include "raft/command/cmd.h"
#include "raft/state/fsm.h"

/* Whether this version serves the cluster, which needs LEVEL_SERVED. If not,
 * base/wording/unserved.h says what to do. */
bool fsm_is_served(const struct fsm *f);

/* The level above which the cluster does not rise by itself, or 0. A hold ends when the cluster is
 * taken past it. */
uint32_t fsm_level_hold(const struct fsm *f);

/* Drops the holds of a state that is being restored, if they would keep it from being served. */
void fsm_level_drop_unserved_holds(struct fsm *f);

struct fsm_hold_name {
    char text[32];
};
/* Returns the command that sets or releases the hold at @level. It points into @name. */
struct cmd fsm_level_hold_cmd(uint32_t level, bool release, struct fsm_hold_name *name);

#endif /* RAFT_FSM_LEVEL_H_ */

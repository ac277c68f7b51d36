/* Records, usage, stored responses and cached responses name their team, and outlive it. So the
 * state machine remembers when a name was last given up. A later team of that name reads only what
 * began afterwards. Thread: raft, or that of a clone. */
#ifndef RAFT_STATE_QUOTAS_TEAM_SINCE_H_
#define RAFT_STATE_QUOTAS_TEAM_SINCE_H_

#include "raft/state/fsm.h"

void team_since_note_deletion(struct fsm *f, struct slice team);
/* Returns the time from which the name @team is its present holder's, or 0 if it had no other. */
int64_t team_since_ms(const struct fsm *f, struct slice team);
/* Returns the first hour of usage from @hour on that holds nothing of an earlier team. */
uint32_t team_since_hour(const struct fsm *f, struct slice team, uint32_t hour);

#endif /* RAFT_STATE_QUOTAS_TEAM_SINCE_H_ */

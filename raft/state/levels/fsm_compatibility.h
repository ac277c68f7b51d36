/* The cluster's compatibility level, which is the setting "compatibility".
 *
 * The state machine creates that setting when the feature level first allows it. It has revision 0
 * until someone changes it. Thread: raft, or the reader of a clone. */
#ifndef RAFT_STATE_LEVELS_FSM_COMPATIBILITY_H_
#define RAFT_STATE_LEVELS_FSM_COMPATIBILITY_H_

#include "base/spec/compatibility.h"
#include "raft/state/fsm.h"

int64_t fsm_compatibility(const struct fsm *f);
uint64_t fsm_compatibility_revision(const struct fsm *f);
bool fsm_is_corrected(const struct fsm *f, enum compatibility_correction c);
/* Creates the setting if the feature level has just risen far enough from @level_before. */
void fsm_compatibility_on_gate(struct fsm *f, uint32_t level_before);

#endif /* RAFT_STATE_LEVELS_FSM_COMPATIBILITY_H_ */

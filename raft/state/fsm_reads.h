/* Optimistic concurrency control for a change that is planned on a clone. The clone notes which
 * resources were asked for, including absent ones, and which ranges were walked. The plan still
 * holds for a later state if nothing that differs between the two lies among those.
 * Thread: that of the clone. */
#ifndef RAFT_STATE_FSM_READS_H_
#define RAFT_STATE_FSM_READS_H_

#include "raft/state/fsm.h"

/* From now on, @clone notes what fsm_get(), fsm_next(), fsm_referrer_next() and
 * fsm_annotation_next() read. Its own clones do not. */
void fsm_reads_begin(struct fsm *clone);
/* Whether @now would give @clone's reader the same resources. Without @with_new, a resource that
 * has entered a walked range does not count, unless it was asked for by name. The cost is that of
 * the differences, and too many of them count as a conflict. */
bool fsm_reads_hold(const struct fsm *clone, const struct fsm *now, bool with_new);

#endif /* RAFT_STATE_FSM_READS_H_ */

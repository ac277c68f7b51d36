/* Applies large entries on the thread `apply`, and those that use the disk on the storage thread
 * (raft/state/fsm_ahead.h). Later entries wait, but heartbeats, votes and reads of the present
 * state go on. Thread: raft. */
#ifndef RAFT_CLUSTER_AHEAD_H_
#define RAFT_CLUSTER_AHEAD_H_

#include "raft/cluster/consensus.h"

/* Without this call, all entries are applied on the loop, as a deterministic simulation needs. */
void ahead_start(struct consensus *c);
void ahead_stop(struct consensus *c);
/* Returns whether the entry can be applied now. If not, the engine is resumed once it can. */
bool ahead_is_ready(struct consensus *c, uint64_t index, struct slice entry);
/* Like fsm_apply(), but it uses the thread's result if there is one. */
void ahead_apply(struct consensus *c, uint64_t index, struct slice entry, struct fsm_result *ret);

#endif /* RAFT_CLUSTER_AHEAD_H_ */

/* Applies a command that takes long to a copy of the state, so that another thread can do it. The
 * state machine is a pure function of its log, so taking over the copy equals applying the entry.
 * Thread: raft, except for fsm_ahead_run(). */
#ifndef RAFT_STATE_FSM_AHEAD_H_
#define RAFT_STATE_FSM_AHEAD_H_

#include "raft/state/fsm.h"

/* Work is counted in bytes of JSON. This much takes a few milliseconds. */
#define FSM_WORK_SMALL (256u << 10)

/* Estimates the work of checking or applying @ops. It stops counting above FSM_WORK_SMALL. */
size_t fsm_ahead_work(const struct fsm *f, const struct cmd_resource_op *ops, size_t n);

bool fsm_ahead_uses_disk(const struct fsm *f, struct slice entry);

struct fsm_ahead;
/* Copies @f and @entry, which follows it at @index. Returns NULL if the entry is small and uses
 * no disk. */
struct fsm_ahead *fsm_ahead_new(const struct fsm *f, uint64_t index, struct slice entry);
void fsm_ahead_run(struct fsm_ahead *a); /* Thread: any. */
/* Has the effect of fsm_apply() on @f, including that on its watcher. */
void fsm_ahead_finish(struct fsm_ahead *a, struct fsm *f, struct fsm_result *ret);
void fsm_ahead_free(struct fsm_ahead *a);

#endif /* RAFT_STATE_FSM_AHEAD_H_ */

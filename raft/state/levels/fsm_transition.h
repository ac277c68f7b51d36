/* The work that follows a change of the compatibility level, and grows with the number of users.
 *
 * It consists of passes, each of which walks one table. The command that changes the level does
 * the first slice, which is all that a small cluster needs. The leader then proposes a CMD_NOOP for
 * each further slice. Each pass keeps its place in the state, so another leader, a snapshot and a
 * restart continue there. Below EACH_LEVEL_MERGE, the first command does all. Thread: raft. */
#ifndef RAFT_STATE_LEVELS_FSM_TRANSITION_H_
#define RAFT_STATE_LEVELS_FSM_TRANSITION_H_

#include "raft/state/fsm.h"

/* In the order in which they run. The numbers are stored. */
enum transition_pass {
    TRANSITION_PEOPLE,   /* Gives each person one current name. */
    TRANSITION_ACCOUNTS, /* Merges the accounts of a user's names. */
    TRANSITION_CHILDREN, /* Moves the payments for child keys to the merged accounts. */
    TRANSITION_OWNERS,   /* Writes the owners of earlier keys into their `user`. */
    TRANSITION_N_
};

/* A pass's step function advances this until no work is left, and returns whether it has ended. */
struct transition_walk {
    struct slice place; /* The last record that was visited; "" at first. In the command's arena. */
    int64_t work;       /* What the slice may still do. Reading a record counts 1. */
    uint64_t visited;
};

/* A pass that is under way finishes its round, and then does another. */
void fsm_transition_add(struct fsm *f, enum transition_pass pass);
void fsm_transition_cancel(struct fsm *f, enum transition_pass pass);
/* Does one slice of the passes from @first to @last. */
void fsm_transition_run(struct fsm *f, enum transition_pass first, enum transition_pass last);

bool fsm_transition_has(const struct fsm *f, enum transition_pass pass);
bool fsm_transition_is_pending(const struct fsm *f);
/* How many accounts the change has visited, of about *@ret_all. False if it has visited all. */
bool fsm_transition_progress(const struct fsm *f, uint64_t *ret_done, uint64_t *ret_all);
/* Ends the pass over people in @copy, which no log is applied to. Thread: its owner. */
void fsm_transition_preview(struct fsm *copy);

#endif /* RAFT_STATE_LEVELS_FSM_TRANSITION_H_ */

/* The adjustment that replaces what a budget has spent. It needs MANAGEMENT_LEVEL. The ledger
 * computes the difference, so that simultaneous calls do not add up. */
#ifndef RAFT_COMMAND_ADJUST_SET_H_
#define RAFT_COMMAND_ADJUST_SET_H_

#include "raft/command/cmd.h"

#define CMD_ADJUST_SET ((enum cmd_adjust)7)

#endif /* RAFT_COMMAND_ADJUST_SET_H_ */

/* Looks at an encoded command without decoding it. */
#ifndef RAFT_CMD_PEEK_H_
#define RAFT_CMD_PEEK_H_

#include "raft/command/cmd.h"

bool cmd_has_type(struct slice encoded, enum cmd_type type);

#endif /* RAFT_CMD_PEEK_H_ */

/* The state machine's table for raft/state/mcp/mcp_sessions.h. */
#ifndef RAFT_STATE_FSM_MCP_H_
#define RAFT_STATE_FSM_MCP_H_

#include "raft/state/fsm.h"

const struct table *fsm_mcp_sessions(const struct fsm *f);

#endif /* RAFT_STATE_FSM_MCP_H_ */

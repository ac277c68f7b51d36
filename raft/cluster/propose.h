/* Submits a command: fills in its origin, encodes it, and passes it to consensus_submit(). The
 * client's address and role are left out while the cluster's level has no place for them.
 * Thread: raft. */
#ifndef RAFT_CLUSTER_PROPOSE_H_
#define RAFT_CLUSTER_PROPOSE_H_

#include "raft/cluster/consensus.h"

/* A command is sent again when the leader changes, so one without a number must be idempotent. */
enum propose_origin {
    PROPOSE_ANONYMOUS,
    PROPOSE_NAMED,   /* It names this node. */
    PROPOSE_NUMBERED /* It also has a request number, so it is applied only once. */
};

/* The caller sets the callback and the options of @s. @cmd is only borrowed. Returns Q_ETOOBIG, and
 * never calls back, if the command does not fit into a log entry. */
int propose_try(struct consensus *c, struct submit *s, const struct cmd *cmd,
                enum propose_origin origin);
/* The same for a command that is known to fit. */
void propose(struct consensus *c, struct submit *s, const struct cmd *cmd,
             enum propose_origin origin);
/* The same without a result. It does not wait where there is no leader. */
void propose_detached(struct consensus *c, const struct cmd *cmd, enum propose_origin origin,
                      uint64_t deadline_ms);

#endif /* RAFT_CLUSTER_PROPOSE_H_ */

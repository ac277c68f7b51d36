/* The leader's part in health. It adds up what nodes tell, and passes pauses on to all nodes, and
 * moves and questions about usual times to the sender's region. It picks who runs active checks,
 * and keeps the circuit breakers in step with the nodes. It judges no target itself. Soft state,
 * lost with leadership. Time is the leader's monotonic milliseconds. Thread: raft. */
#ifndef RAFT_HEALTH_POLICY_H_
#define RAFT_HEALTH_POLICY_H_

#include "raft/state/breaker.h"
#include "raft/state/fsm.h"

#define HEALTH_REPORT_MS 3500 /* What a node repeats every second holds for so long. */

struct health_policy;
struct health_policy_ops {
    /* Sends to a node (also to our own). Borrowed during the call. */
    void (*tell)(void *arg, struct slice node, const struct health_report *r);
    /* Puts one command into the log (encoded). Never applied before this returns. */
    void (*submit)(void *arg, struct slice cmd);
};

struct health_policy *health_policy_new(const struct fsm *f, const struct health_policy_ops *ops,
                                        void *arg);
void health_policy_free(struct health_policy *p);
void health_policy_hear(struct health_policy *p, const struct health_report *r, uint64_t now_ms);
/* Once a second. */
void health_policy_tick(struct health_policy *p, uint64_t now_ms);

#endif /* RAFT_HEALTH_POLICY_H_ */

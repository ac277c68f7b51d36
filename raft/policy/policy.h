/* The leader's lease policy: soft state, lost with leadership. Decides how much
 * each SYNC is granted, keeps waiters FIFO, recalls idle credit, fences silent nodes. The ledger
 * only clips.
 *
 * consensus.c calls it on the leader; it answers through its ops. Nothing here is needed for
 * safety. No clock: time is passed in (the leader's monotonic milliseconds). Thread: raft. */
#ifndef RAFT_POLICY_H_
#define RAFT_POLICY_H_

#include <stdint.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"
#include "base/slice.h"
#include "base/tz.h"
#include "raft/command/cmd.h"
#include "raft/command/sync.h"
#include "raft/state/fsm.h"

struct policy;
struct policy_ops {
    /* Sends to a node (also to our own). Decoded form; borrowed during the call. */
    void (*reply)(void *arg, struct slice node, const struct sync_reply *r);
    void (*recall)(void *arg, struct slice node, const struct sync_recall *r);
    /* Puts one command into the log (already encoded; leader stamps it). policy_applied() is called
     * when it has been applied, never before this returns. */
    int (*submit)(void *arg, struct slice cmd);
    /* A time zone of this machine; Q_ENOTFOUND with a sentence. */
    int (*zone)(void *arg, struct slice name, struct arena *arena, struct tz *ret,
                struct errmsg *err);
    /* Call policy_flush() in @ms, instead of whenever an earlier arm() said. With 0, a request
     * waits for it: call it without a timer, but not before this returns. */
    void (*arm)(void *arg, uint64_t ms);
};
#define POLICY_BATCH_MS 10    /* Reports that nobody waits for are gathered for so long. */
#define POLICY_ALIVE_MS 5000  /* A node with nothing to report is silent for so long. */
#define POLICY_FENCE_MS 30000 /* Unheard for so long: fenced. */

/* @f is borrowed and may be replaced only together with the policy. */
struct policy *policy_new(const struct fsm *f, const struct policy_ops *ops, void *arg);
void policy_free(struct policy *p);
/* A SYNC has arrived (copied). Duplicates and old ones are fine. Returns whether a request has
 * begun to wait for it, for a lease of a user's or customer's budget. */
bool policy_sync(struct policy *p, const struct sync_req *r, uint64_t now_ms);
/* The armed timer: submits one BATCH with all that waits; serves waiters; fences; recalls. */
void policy_flush(struct policy *p, uint64_t now_ms);
/* An entry has been applied (any entry): answers the SYNCs it carried and looks after waiters. */
void policy_applied(struct policy *p, uint64_t index, const struct cmd *c, uint64_t now_ms);
/* In addition, for CMD_CHILD with its result @r: recalls credit, or tells nodes of more. */
void policy_child_applied(struct policy *p, const struct cmd *c, const struct fsm_result *r,
                          uint64_t now_ms);
/* The same for CMD_CREDIT. */
void policy_credit_applied(struct policy *p, const struct cmd *c, const struct fsm_result *r,
                           uint64_t now_ms);
/* The leader itself could not listen, so every node's silence counts from now. */
void policy_forget_silences(struct policy *p, uint64_t now_ms);
/* Once per second: fencing and idle work. */
void policy_tick(struct policy *p, uint64_t now_ms);

#endif /* RAFT_POLICY_H_ */

/* Decides whether the memory budget has room for one more account that a client asks for: a value
 * of a budget or limit with `each`, or a child key. The state machine cannot measure memory, so the
 * node that would propose the account decides.
 *
 * A team may hold four times what is still free (a dynamic threshold, as in a switch's shared
 * buffer). One team alone is therefore refused at 80 %, and the rest is left to the others.
 * Thread: raft. */
#ifndef NODE_GOV_ACCOUNT_MEMORY_H_
#define NODE_GOV_ACCOUNT_MEMORY_H_

#include "raft/state/child/child.h"
#include "raft/state/fsm.h"

struct account_memory {
    uint64_t used_bytes, limit_bytes;
    uint64_t n_accounts, n_of_team;
};
bool account_memory_has_room(const struct account_memory *m);

/* These return 0, or Q_ENOMEM and the cause. A value that the state knows is never refused, nor is
 * a command that creates nothing. @team may be "". Soft budgets stop at three quarters of the
 * limit, so that they cannot crowd out the rules that refuse. */
int account_memory_admit_value(const struct fsm *f, struct slice team, struct slice value,
                               bool is_soft, struct errmsg *err);
int account_memory_admit_child(const struct fsm *f, const struct child_cmd *cmd,
                               struct errmsg *err);

#endif /* NODE_GOV_ACCOUNT_MEMORY_H_ */

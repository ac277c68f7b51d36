#include "node/daemon/membership.h"

#include "node/telemetry/authored/authored.h"
#include "raft/state/fsm_authored.h"

void membership_configure(const struct config *c, struct consensus_cfg *ret)
{
    ret->gateway = c->role == CONFIG_ROLE_GATEWAY;
    ret->bootstrap = c->bootstrap;
    ret->expect = (unsigned)c->expect;
    ret->join = c->join;
    ret->n_join = c->n_join;
    ret->voters = (unsigned)c->voters;
    ret->replace_after_ms = c->replace_after_ms;
    ret->remove_after_ms = c->remove_after_ms;
    ret->forget_after_ms = c->forget_after_ms;
}

bool membership_holds_data(void *arg, const struct member *m)
{
    struct node *n = arg;

    return replication_needs(&n->replication, m) || authored_needs(n->authored, m);
}

bool membership_has_last_copy(void *arg, const struct member *m)
{
    struct node *n = arg;
    struct consensus_status self;

    consensus_status(n->consensus, &self);
    /* Datasets are safe without it if it has imported its own, and this node has them all. */
    return replication_rows_at_stake(&n->replication, m) > 0 ||
           !fsm_authored_member_migrated(consensus_fsm(n->consensus), m->raft_id) ||
           !authored_is_held(n->authored, self.raft_id);
}

/* Nodes renew cloud tokens one at a time: the leader lends the turn to one node, which returns it
 * when its identity services have answered. Tokens stay on their node, and nothing is in the log: a
 * turn that is not given back ends by time. Thread: raft. */
#ifndef NODE_GOV_RENEW_H_
#define NODE_GOV_RENEW_H_

#include "raft/cluster/consensus.h"

#define ASK_RENEW 16 /* consensus_call.what; the others are in node/telemetry/store/peer_calls.h. */

struct renew {
    struct loop *loop;
    struct consensus *consensus; /* NULL until it has started. */
    struct consensus_call call;
    bool calling, mine;
    uint64_t holder, until_ms; /* On the leader. */
};
bool renew_turn(void *renew, bool wanted);                            /* A refresher_turn_cb. */
void renew_called(struct renew *r, const struct consensus_called *q); /* ASK_RENEW */

#endif /* NODE_GOV_RENEW_H_ */

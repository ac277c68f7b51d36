/* Records of requests go to another node in copy, and come from others: between the thread of the
 * records and the raft loop, which has the links. */
#ifndef NODE_SHARE_H_
#define NODE_SHARE_H_

#include "node/telemetry/store/records.h"
#include "raft/cluster/consensus.h"

struct node;
/* records_cfg.copy; @arg: the node. */
void share_copy(void *arg, struct records_copy *c);
void share_tick(void *arg); /* records_cfg.tick */
/* Something was applied: the records hear of datasets that have come or gone. Thread: raft. */
void share_look(struct node *n);
/* consensus_hooks.called; @arg: the node. Thread: raft. */
void share_called(void *arg, const struct consensus_called *q);

#endif /* NODE_SHARE_H_ */

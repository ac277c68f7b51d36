/* Connects a node's telemetry store to the cluster. It copies rows to another node, serves the
 * copies and queries of other nodes, and passes the cluster's datasets and retention rules to the
 * store. The store has its own thread, and the links to other nodes are on the raft loop. */
#ifndef NODE_TELEMETRY_REPLICATION_REPLICATION_H_
#define NODE_TELEMETRY_REPLICATION_REPLICATION_H_

#include "node/telemetry/store/records.h"
#include "raft/cluster/consensus.h"

/* The owner sets the first four fields. Thread: raft. */
struct replication {
    struct mailbox *mailbox; /* The raft loop's. */
    struct consensus *consensus;
    struct records *records;    /* NULL if the node has no store. */
    bool closing;               /* The store takes no more work. */
    uint64_t datasets_revision; /* The revision of datasets that the store has. */
    uint64_t rules_revision;    /* The first revision of teams that the store does not have. */
};

/* The store's records_cfg.copy and records_cfg.tick; @arg is the struct replication. */
void replication_copy(void *arg, struct records_copy *c);
void replication_tick(void *arg);
/* Call this after log entries have been applied. */
void replication_on_applied(struct replication *n);
/* Serves a call from another node. */
void replication_on_called(struct replication *n, const struct consensus_called *q);

#endif /* NODE_TELEMETRY_REPLICATION_REPLICATION_H_ */

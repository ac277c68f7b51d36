/* Fetches the catalog of every linked member, and assigns each segment to the one node that should
 * be read for it. Sums and backups use this to see each row once. Thread: raft. */
#ifndef NODE_TELEMETRY_REPLICATION_CENSUS_H_
#define NODE_TELEMETRY_REPLICATION_CENSUS_H_

#include "node/telemetry/placement/catalog.h"
#include "node/telemetry/replication/replication.h"

struct census;
struct census_node {
    struct census *census;
    struct consensus_call call; /* `to` is its raft id. */
    bool responded;
    struct buf bytes;
    struct catalog catalog;
};
struct census {
    struct census_node nodes[MEMBERS_MAX + 1]; /* This node is the first. */
    size_t n_nodes;
    const struct listing *segments; /* One for each; `node` is an index into `nodes`. */
    size_t n_segments;
    bool is_partial; /* Some rows are only on members that have not responded. */
    /* Set it after census_begin() to divide equal copies among the nodes, in the same way whichever
     * node asks. Otherwise this node is preferred. */
    bool spreads;
    /* Internal. */
    struct replication *owner;
    void (*done)(struct census *c);
    struct buf listings;
    size_t n_waiting;
};

/* Requires replication_has_segments(). done() runs later; then call census_end() on any thread. */
void census_begin(struct census *c, struct replication *n, void (*done)(struct census *c));
void census_end(struct census *c);

#endif /* NODE_TELEMETRY_REPLICATION_CENSUS_H_ */

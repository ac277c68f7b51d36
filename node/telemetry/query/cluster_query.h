/* Looks up stored rows (store/query.h) in the whole cluster. The raft loop sends it to the local
 * store, every connected member and the archive, waits up to 3 s, and merges the results into one
 * page, newest first. Each row is on two nodes, so the result is complete even if one node is down.
 * Scores and dataset rows are added from the authored store, which is read last. */
#ifndef NODE_TELEMETRY_QUERY_CLUSTER_QUERY_H_
#define NODE_TELEMETRY_QUERY_CLUSTER_QUERY_H_

#include "base/limits.h"
#include "node/telemetry/authored/read.h"
#include "node/telemetry/store/records.h"
#include "node/telemetry/store/store.h"
#include "raft/cluster/consensus.h"

struct confirmer;
struct query_engine;
struct replication;
struct cluster_query_env { /* What a query needs from its node. There is one per node. */
    struct mailbox *raft_mailbox;
    struct consensus *consensus; /* Used on the raft loop only. */
    struct records *records;     /* NULL if records are disabled; queries are then not allowed. */
    const char *node;
    struct confirmer *confirmer; /* For handlers that write resources. Raft loop only. */
    struct authored *authored;
    struct replication *replication; /* Raft loop only. */
    struct query_engine *engine;     /* Runs what trace_query.h is given. */
};

struct cluster_query;
struct peer_query {
    struct cluster_query *parent;
    struct consensus_call call;
    struct buf result;
    bool responded;
};
/* The caller owns it, and must keep it until done() and then call cluster_query_end(). */
struct cluster_query {
    const struct cluster_query_env *by;
    struct mailbox *reply;
    void (*done)(struct cluster_query *f); /* Called on the loop of `reply`. */
    struct search_page page;
    struct slice
        missing[2 * MEMBERS_MAX + 1]; /* The nodes, or archive, that did not respond, and `lost`. */
    struct slice lost[MEMBERS_MAX];   /* The nodes whose rows from the queried period are lost. */
    size_t n_missing, n_lost;
    bool unavailable;   /* The query is for scores or dataset rows, and no node has all of them. */
    bool has_indirect;  /* score_index_is_indirect() holds for a row, or for one that is erased. */
    uint64_t view;      /* For cluster_query_page(). */
    struct arena arena; /* Holds the results. */
    /* Internal. */
    struct letter letter;
    size_t limit;
    struct slice query;
    struct records_query local, archive;
    struct peer_query nodes[MEMBERS_MAX];
    size_t n, pending;
    enum authored_scope scope;
    bool authored_only, is_answered;
    struct query_targets targets;
    struct authored_read authored;
};
/* @query must have passed query_read(), and @limit is its limit. */
void cluster_query_begin(struct cluster_query *f, const struct cluster_query_env *by,
                         struct slice query, size_t limit, struct mailbox *reply,
                         void (*done)(struct cluster_query *f));
/* Does the same for a caller that fetches all pages. @view is 0, or that of the previous page, so
 * that a row which is updated between two pages is not missed. */
void cluster_query_page(struct cluster_query *f, const struct cluster_query_env *by,
                        struct slice query, uint64_t view, struct mailbox *reply,
                        void (*done)(struct cluster_query *f));
/* Does the same for the first page, with the `select` of struct authored_read. If that has targets,
 * the archive may return only their scores. */
void cluster_query_select(struct cluster_query *f, const struct cluster_query_env *by,
                          struct slice query, struct rowdb_select *select, struct mailbox *reply,
                          void (*done)(struct cluster_query *f));
/* Fetches a further page of that, after cluster_query_end(). With @is_answered, the store's rows
 * are already in `select`, so only the archive is asked. */
void cluster_query_next(struct cluster_query *f, struct slice query, bool is_answered);
void cluster_query_end(struct cluster_query *f);

#endif /* NODE_TELEMETRY_QUERY_CLUSTER_QUERY_H_ */

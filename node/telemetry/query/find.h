/* Records of all nodes at once: this node's and every other one's are asked, and what they say
 * becomes one list, the newest first.
 *
 *   asker's loop ─► raft loop: own records, each linked member, the archive ─► all, or 3 s
 *                ◄─ one page
 *
 * Each row is on two nodes, so that one may be away and nothing is missing. */
#ifndef NODE_TELEMETRY_QUERY_FIND_H_
#define NODE_TELEMETRY_QUERY_FIND_H_

#include "base/limits.h"
#include "node/telemetry/store/records.h"
#include "node/telemetry/store/store.h"
#include "node/telemetry/store/sums.h"
#include "raft/cluster/consensus.h"

struct confirmer;
struct finder { /* Who can ask; one a node. */
    struct mailbox *raft_mailbox;
    struct consensus *consensus; /* Used on the raft loop only. */
    struct records *records;     /* NULL: none are kept, and nobody may ask. */
    const char *node;
    struct confirmer *confirmer; /* For who writes resources; raft loop only. */
};

struct find_all;
struct find_node {
    struct find_all *find;
    struct consensus_call call;
    struct buf answer;
    struct slice name;
    bool answered;
};
/* The asker's from find_begin() to done(), and then until find_end(). */
struct find_all {
    const struct finder *by;
    struct mailbox *reply;
    void (*done)(struct find_all *f); /* On @reply's loop. */
    struct search_page page;
    struct slice missing[MEMBERS_MAX + 1]; /* Nodes, or the archive, that said nothing. */
    size_t n_missing;
    struct arena arena; /* Of what was found. */
    /* internal */
    struct letter letter;
    size_t limit;
    struct slice query;
    struct sums *sums; /* In place of a page. */
    struct records_ask own, archive;
    struct find_node nodes[MEMBERS_MAX];
    size_t n, left;
};
/* @query: as query_read() has understood it, with its limit. */
void find_begin(struct find_all *f, const struct finder *by, struct slice query, size_t limit,
                struct mailbox *reply, void (*done)(struct find_all *f));
/* The same for sums, which are added to @sums. */
void find_sums(struct find_all *f, const struct finder *by, struct slice query, struct sums *sums,
               struct mailbox *reply, void (*done)(struct find_all *f));
void find_end(struct find_all *f);

#endif /* NODE_TELEMETRY_QUERY_FIND_H_ */

/* Wakes the first request in a node's line for a budget (survey.h) when it may be its turn.
 *
 * Its survey leaves a watch on every node. The next release there ends the watch and wakes the
 * request, which surveys again, so a busy budget causes one survey at a time. The watch on its own
 * node also ends when the ledger shows another amount left. Thread: raft, unless noted. */
#ifndef NODE_GOV_LEASE_SURVEY_RELEASE_WATCH_H_
#define NODE_GOV_LEASE_SURVEY_RELEASE_WATCH_H_

#include "node/gov/lease/worker.h"

#define ASK_RELEASED 74 /* consensus_call.what; the body is the account, in decimal. */

#define RELEASE_WATCH_HERE 0
/* Watches @acct for the node with @raft_id, or RELEASE_WATCH_HERE. Call it before reading the
 * account's figures, so that no release is missed. */
void release_watch_start(struct gov *g, uint64_t acct, uint64_t raft_id);

/* A request has given up its reservation of @acct, or its place in line. Thread: worker. */
static inline void release_watch_notify(struct gov_shared *shared, uint64_t acct)
{
    _Atomic uint32_t *releases = &shared->releases[acct % GOV_SURVEY_BUCKETS];
    uint32_t n = atomic_load(releases);

    if (n % 2 == 1 && atomic_compare_exchange_strong(releases, &n, n + 1)) {
        waitlist_notify(&shared->waits);
    }
}

struct consensus_called;
void release_watch_called(struct gov *g, const struct consensus_called *q); /* ASK_RELEASED */

#endif /* NODE_GOV_LEASE_SURVEY_RELEASE_WATCH_H_ */

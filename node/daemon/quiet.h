/* Releases the memory that a burst of changes has left behind, once the cluster is quiet again.
 *
 * The Raft log, the storage's write buffers and the allocator's free lists are all bounded, but
 * only further changes would empty them. The write buffers are also flushed every five minutes.
 * Thread: raft loop. */
#ifndef NODE_DAEMON_QUIET_H_
#define NODE_DAEMON_QUIET_H_

#include "base/net/loop.h"
#include "storage/db.h"

struct node;
struct quiet {
    struct timer timer;
    uint64_t applied; /* The index of the log at the last look. */
    uint64_t burst;   /* Entries that were applied in a hurry since the last release. */
    unsigned looks;   /* How many in a row have found the cluster quiet. */
    uint64_t flushed_ms;
    bool is_flushing, is_eager;
    struct db_run flush;
};

void quiet_start(struct node *n);
void quiet_stop(struct node *n);

#endif /* NODE_DAEMON_QUIET_H_ */

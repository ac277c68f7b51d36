/* The disk under the data folder: watched while the node runs, made empty for --rejoin.
 *
 * When it goes well: free space is looked at twice a second. When less than `limits.disk_low` is
 * left, new requests and admin writes are refused with 503 `disk_low` while there is still room for
 * what is under way to be settled, and leadership is handed over; all of it ends by itself when a
 * quarter more than the limit is free.
 */
#ifndef NODE_DISK_H_
#define NODE_DISK_H_

#include "base/err.h"

struct node;

/* Thread: raft loop. Before the workers start, so that they find the answer. */
void disk_watch_start(struct node *n);
void disk_watch_stop(struct node *n);

/* --rejoin: what is in the data folder is put aside, to be deleted once the cluster has taken this
 * node in again. Refuses what looks like the last copy; nothing is touched then. */
int disk_rejoin(struct node *n, struct errmsg *err);
/* Every start: is a rejoin under way (then this node never founds a cluster)? */
void disk_rejoin_look(struct node *n);
/* Raft loop, after entries were applied: deletes what was put aside when it is no longer needed. */
void disk_rejoin_done(struct node *n);

#endif /* NODE_DISK_H_ */

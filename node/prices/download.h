/* Downloads a published price list and converts it to `pricelist` resources. It runs on a thread of
 * its own, because converting megabytes of JSON would stall the raft loop.
 * Thread: the caller's, except that `cancel` may be set from any. */
#ifndef NODE_PRICES_DOWNLOAD_H_
#define NODE_PRICES_DOWNLOAD_H_

#include <pthread.h>
#include <stdatomic.h>

#include "base/net/mailbox.h"
#include "base/spec/spec.h"

struct download {
    struct spec_pricefeed feed;
    struct arena *arena; /* The thread's until `done` is delivered. It holds the results. */
    struct mailbox *reply;
    struct letter done; /* Sent to `reply` exactly once; then join `thread`. */
    _Atomic bool cancel;

    struct download_list {
        struct slice vendor;
        struct spec_pricelist list;
    } *lists;
    size_t n_lists;
    unsigned omitted;     /* Prices that do not fit into their vendor's resource. */
    struct slice unknown; /* Kinds of price that this version does not know. */
    struct errmsg err;    /* Empty on success. */
    pthread_t thread;
};

void download_start(struct download *d);

#endif /* NODE_PRICES_DOWNLOAD_H_ */

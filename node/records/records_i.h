/* Inside the thread of the records: records.c writes, ask.c answers. */
#ifndef NODE_RECORDS_RECORDS_I_H_
#define NODE_RECORDS_RECORDS_I_H_

#include <pthread.h>

#include "node/records/records.h"
#include "node/records/store.h"

#define RECORDS_STEP_US 5000 /* Of a search or a sweep; then writers have their turn. */

struct records {
    struct records_cfg cfg;
    pthread_t thread;
    struct loop *loop;
    struct mailbox *mailbox;
    struct store *store; /* NULL: it cannot be opened, for now. */
    _Atomic uint64_t waiting_bytes;
    struct buf news;            /* Rows of this turn. */
    struct records_keep *keeps; /* Who waits for them to be synced. */
    struct loop_task flush;
    struct timer sync, expire, again, retry, sweep;
    struct retention *rules; /* NULL: not known yet. */
    uint64_t sweep_ms;       /* When the next sweep is due. */
    bool dirty;
    struct buf datasets;  /* That there are, */
    uint64_t datasets_ms; /* which counts from then on; 0: not known. */
    struct buf copies;    /* Own rows that no other node has yet. */
    struct records_copy copy;
    bool is_copying;
    unsigned n_copies; /* Given to another thread, not back yet. */
    int64_t told_bytes;
    bool closing;
    struct letter *closed; /* Goes to @closed_to when the thread is over. */
    struct mailbox *closed_to;
};

#endif /* NODE_RECORDS_RECORDS_I_H_ */

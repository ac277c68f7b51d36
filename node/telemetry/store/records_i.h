/* Inside the thread of the records: gather.c and records.c write, ask.c answers. */
#ifndef NODE_TELEMETRY_STORE_RECORDS_I_H_
#define NODE_TELEMETRY_STORE_RECORDS_I_H_

#include <pthread.h>

#include "node/telemetry/store/records.h"
#include "node/telemetry/store/store.h"

#define RECORDS_COPIES_BYTES (8u << 20) /* On their way to another node. */
#define RECORDS_STEP_US      5000       /* Of a search or a sweep; then writers have their turn. */

struct gather {
    struct buf rows;
    size_t n;
    struct timer timer;
    uint64_t span, quiet_span;
    size_t n_span;
};

struct records {
    struct records_cfg cfg;
    pthread_t thread;
    struct loop *loop;
    struct mailbox *mailbox;
    struct store *store; /* NULL: it cannot be opened, for now. */
    _Atomic uint64_t waiting_bytes;
    struct gather gather;
    uint64_t gap_us;            /* When the disk last refused rows; 0: never. */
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
    struct buf blocks;    /* Likewise whole blocks, each after its length. */
    struct records_copy copy;
    bool is_copying;
    unsigned n_copies; /* Given to another thread, not back yet. */
    int64_t told_bytes;
    bool closing;
    struct letter *closed; /* Goes to @closed_to when the thread is over. */
    struct mailbox *closed_to;
};

unsigned records_count(struct slice rows);
bool records_has_room(const struct records *r, size_t bytes);
/* Of store_make_block(); ask for room first. It is synced within a second. */
int records_write_block(struct records *r, struct slice made);
void records_flush(struct records *r); /* All that has come is in the store, or gathered. */

void gather_init(struct records *r);
void gather_add(struct records *r, struct slice rows);
void gather_flush(struct records *r); /* What waits for its block is written in this turn. */

#endif /* NODE_TELEMETRY_STORE_RECORDS_I_H_ */

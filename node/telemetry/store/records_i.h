/* The state of the records thread. gather.c and records.c write, and records_query.c reads. */
#ifndef NODE_TELEMETRY_STORE_RECORDS_I_H_
#define NODE_TELEMETRY_STORE_RECORDS_I_H_

#include <pthread.h>

#include "base/list.h"
#include "node/telemetry/store/coverage.h"
#include "node/telemetry/store/placer.h"
#include "node/telemetry/store/store.h"

#define RECORDS_STEP_US 5000 /* The time slice of a search or sweep. */

struct gather {
    struct buf rows;
    size_t n;
    struct timer timer;
    uint64_t window, quiet_window;
    size_t n_window, window_bytes;
};

struct space {
    struct timer timer;
    uint64_t limit;         /* What the store's files may take now. */
    uint64_t floor_bytes;   /* Rows are refused if they would leave less of the disk free. */
    uint64_t ballast_bytes; /* 0 if there is no ballast. */
    uint64_t samples[6];    /* The latest results for `limit`. */
    unsigned n_samples;
};

struct records {
    struct records_cfg cfg;
    pthread_t thread;
    struct loop *loop;
    struct mailbox *mailbox;
    struct store *store; /* NULL while it cannot be opened. */
    struct store *aside; /* NULL unless has_aside, and until it is needed. */
    bool has_aside, began_empty, is_off;
    struct heartbeat *heartbeat;
    pthread_mutex_t reads_lock;
    struct list reads;     /* Of struct pending_read. Thread: any, with that lock. */
    struct unsent dropped; /* What the placer has not been told yet. Likewise. */
    struct space space;
    struct coverage coverage;
    uint64_t scrub_ms; /* When the files are checked next. */
    unsigned n_searches;
    _Atomic uint64_t waiting_bytes;
    struct gather gather;
    uint64_t plenty_until_ms;       /* Until then the disk is taken to have room. */
    struct buf pending;             /* The rows of this loop turn. */
    struct records_ingest *waiters; /* Callers that wait for them to be synced. */
    struct loop_task flush;
    struct timer sync, expire, reopen, sweep, tidy, turn;
    uint64_t n_pauses;       /* Recent ones, before reopening the store. */
    uint64_t opened_ms;      /* When that succeeded. */
    struct retention *rules; /* NULL until they are known. */
    uint64_t sweep_ms;       /* When the next sweep is due. */
    struct buf datasets;     /* The names of existing datasets. */
    uint64_t datasets_ms;    /* When that list takes effect; 0 if there is none. */
    unsigned n_copies;       /* Calls in flight on another thread. */
    int64_t reported_bytes;
    bool closing;
    struct letter *closed; /* Sent to `closed_to` when the thread ends. */
    struct mailbox *closed_to;
};

unsigned records_count(struct slice rows);
/* Returns whether the placer has taken the rows. @k is NULL for this node's own. */
bool records_place(struct records *r, struct slice rows, struct records_ingest *k);
/* Writes a block from store_make_block(), which is synced within a second. Check records_has_room()
 * first. */
int records_write_block(struct records *r, struct slice block);
void records_flush(struct records *r); /* Writes the pending rows now. */

void records_reopen(struct records *r);
void walk_on_turn(struct timer *t);
void records_tidy(struct records *r); /* Starts the store's pending upkeep. */

/* --- space.c --- */
void space_init(struct records *r); /* Sets r->space.limit, before the store is first opened. */
void space_stop(struct records *r);
/* Deletes the damaged store if the new one is about to need its space. */
void space_check_aside(struct records *r);

void gather_init(struct records *r);
void gather_add(struct records *r, struct slice rows);
void gather_flush(struct records *r); /* Writes the gathered rows in this turn. */

#endif /* NODE_TELEMETRY_STORE_RECORDS_I_H_ */

/* The reads that wait for the records thread. A stall shows only after some seconds, and a read
 * that was sent in that time would hold its query's turn until the disk returns. It fails instead.
 *
 * Writes are never failed in this way: their sender would repeat them, and both would be stored. */
#ifndef NODE_TELEMETRY_STORE_PENDING_READ_H_
#define NODE_TELEMETRY_STORE_PENDING_READ_H_

#include "base/list.h"
#include "node/telemetry/store/records.h"

/* It belongs to a job that the records thread frees, and that borrows nothing from the caller. */
struct pending_read {
    struct mailbox *reply;
    /* A stall calls this on the loop of `reply`, with Q_EIO. */
    void (*done)(void *arg, int status, struct slice response);
    void *arg;
    struct list link; /* Internal. */
};

/* Returns false if the thread hangs already. The read has then failed. Thread: any. */
bool pending_read_begin(struct records *r, struct pending_read *p);
/* Returns false if the read has failed, so that its caller must be left alone. Thread: records. */
bool pending_read_end(struct records *r, struct pending_read *p);
/* Fails all pending reads if the thread hangs. Call this regularly. Thread: any. */
void pending_read_watch(struct records *r);

#endif /* NODE_TELEMETRY_STORE_PENDING_READ_H_ */

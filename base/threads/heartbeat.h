/* Heartbeats of the threads that can block. Such a thread marks the start and the end of each piece
 * of blocking work, and any other thread can ask how long it has been stuck.
 *
 *     heartbeat_begin(h);
 *     rv = fdatasync(fd);
 *     heartbeat_end(h);
 *
 * Mark steps that are short on a healthy system, such as one write or one read, and never the wait
 * for work. Metrics are by thread name, so several heartbeats may share one. Thread: any. */
#ifndef BASE_THREADS_HEARTBEAT_H_
#define BASE_THREADS_HEARTBEAT_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/clock.h"

/* Work that takes this long is a stall. A busy disk stays well below it. */
#define HEARTBEAT_STALL_MS 5000

enum heartbeat_thread {
    HEARTBEAT_RAFT,
    HEARTBEAT_STORAGE,
    HEARTBEAT_AUTHORED,
    HEARTBEAT_RECORDS,
    HEARTBEAT_DISK,  /* Looks at the free space, and other upkeep of the data directory. */
    HEARTBEAT_CACHE, /* The response cache and the stored responses on disk. */
    HEARTBEAT_FILES, /* Reads secrets, certificates and the configuration. */
    HEARTBEAT_BACKUP,
    HEARTBEAT_LOG,
    HEARTBEAT_QUERY,
    HEARTBEAT_RECLAIM,
    HEARTBEAT_THREAD_N_
};

struct heartbeat;

/* @clock is borrowed for life, and is read by every thread that uses the heartbeat. */
struct heartbeat *heartbeat_new(enum heartbeat_thread thread, struct clock *clock);
void heartbeat_free(struct heartbeat *h); /* NULL is fine. */
/* The log line of a stall names @path, which is borrowed for life. */
void heartbeat_set_file(struct heartbeat *h, const char *path);

/* Calls alternate, and do not nest. With NULL they do nothing. */
void heartbeat_begin(struct heartbeat *h);
void heartbeat_end(struct heartbeat *h);

/* How long the current work has taken so far; 0 if there is none, or if @h is NULL. */
uint64_t heartbeat_stuck_ms(const struct heartbeat *h);
static inline bool heartbeat_is_stalled(const struct heartbeat *h)
{
    return heartbeat_stuck_ms(h) >= HEARTBEAT_STALL_MS;
}

/* The functions below cover the whole process, which in the simulator is several nodes. */

uint64_t heartbeat_longest_ms(enum heartbeat_thread thread);
/* Logs the stalls that have begun since the last call. heartbeat_end() logs their end. */
void heartbeat_watch(void);
/* Appends the Prometheus text. */
void heartbeat_print(struct buf *out);

#endif /* BASE_THREADS_HEARTBEAT_H_ */

/* The disk tier of the response cache, which survives restarts. Entries are compressed, encrypted
 * and appended to files, and the oldest file is deleted when space runs out. A dedicated thread
 * does all I/O, so only a request that reads from disk waits for it. A full, failing or slow disk
 * is bypassed for a while. disk_index.h maps keys to file offsets. Thread: any. */
#ifndef NODE_POLICY_CACHE_DISK_CACHE_H_
#define NODE_POLICY_CACHE_DISK_CACHE_H_

#include <stdatomic.h>

#include "base/buf.h"
#include "node/policy/cache/cache.h"

struct disk_cache_cfg {
    const char *dir; /* Created if missing. The string must outlive the cache. */
    uint8_t key[32]; /* The encryption key. */
    uint64_t bytes_max;
    /* After a write, later ones wait this long, so that they wake the thread only once. */
    unsigned pause_ms;
    bool unmetered; /* It holds something else, which the cache's metrics leave out. */
    /* The disk space that is free for caches, or NULL. The cache holds no more than that, so it
     * takes at most half of what is available, and is empty before the disk is low. */
    const _Atomic uint64_t *room_bytes;
};

struct disk_cache;
struct disk_cache *disk_cache_start(const struct disk_cache_cfg *cfg);
void disk_cache_stop(struct disk_cache *k); /* Finishes queued writes first. NULL is fine. */

/* One read or write. The caller owns it and frees it in done(). */
struct disk_cache_job {
    struct disk_cache_job *next;
    uint8_t key[CACHE_KEY_BYTES];
    struct cache_source source;
    int64_t until_ms;
    struct buf text;
    /* Called on the disk thread. @ok means that the whole entry was read or written. */
    void (*done)(struct disk_cache_job *j, bool ok);
};
/* Returns false, and does not call done(), if the queue is full. */
bool disk_cache_write(struct disk_cache *k, struct disk_cache_job *j);
void disk_cache_read(struct disk_cache *k, struct disk_cache_job *j);

/* Checks the index without locking or I/O. */
bool disk_cache_has(const struct disk_cache *k, const uint8_t key[CACHE_KEY_BYTES], int64_t now_ms);
/* Reports a read that timed out, which suspends reads for a while. */
void disk_cache_mark_slow(struct disk_cache *k);
bool disk_cache_is_slow(const struct disk_cache *k);

struct disk_cache_counts {
    uint64_t bytes, written, dropped;
};
struct disk_cache_counts disk_cache_count(const struct disk_cache *k);

#endif /* NODE_POLICY_CACHE_DISK_CACHE_H_ */

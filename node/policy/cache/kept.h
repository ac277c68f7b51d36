/* Answers on the disk, so that a restart does not lose them: compressed, sealed, in files that are
 * written from their beginning to their end, of which the oldest goes when there is no room. A
 * thread of its own reads and writes. Nothing waits for the disk but who reads from it, and that
 * not for long: a disk that is full, broken or slow is left alone for a while.
 *
 *   kept_write() ──► queue ──► thread ──► the newest file, places.h
 *   kept_has() ── kept_read() ──► thread ──► done()
 *
 * Thread: any. */
#ifndef NODE_POLICY_CACHE_KEPT_H_
#define NODE_POLICY_CACHE_KEPT_H_

#include <stdatomic.h>

#include "base/buf.h"
#include "node/policy/cache/cache.h"

struct kept_cfg {
    const char *dir; /* Made when it is not there; lives as long. */
    uint8_t key[32]; /* Seals everything. */
    uint64_t bytes_max;
    const _Atomic bool *disk_low; /* Then it gives back what it has. */
};

struct kept;
struct kept *kept_start(const struct kept_cfg *cfg);
void kept_stop(struct kept *k); /* What waits is written first. NULL is fine. */

/* An answer on its way; the caller's, who frees it in done(). */
struct kept_job {
    struct kept_job *next;
    uint8_t key[CACHE_KEY_BYTES];
    struct cache_source source;
    int64_t until_ms;
    struct buf text;
    /* On the thread of the disk. Reading: @good: all of it is there. */
    void (*done)(struct kept_job *j, bool good);
};
/* False: done() does not follow, for there is too much that waits, or no good disk. */
bool kept_write(struct kept *k, struct kept_job *j);
void kept_read(struct kept *k, struct kept_job *j);

/* Some instructions, no lock. */
bool kept_has(const struct kept *k, const uint8_t key[CACHE_KEY_BYTES], int64_t now_ms);
/* Somebody has waited for too long: nobody reads for a while. */
void kept_slow(struct kept *k);
bool kept_is_slow(const struct kept *k);

struct kept_counts {
    uint64_t bytes, written, dropped;
};
struct kept_counts kept_count(const struct kept *k);

#endif /* NODE_POLICY_CACHE_KEPT_H_ */

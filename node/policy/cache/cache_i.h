/* The internals of the response cache, shared by cache.c and cache_tier.c. */
#ifndef NODE_POLICY_CACHE_CACHE_I_H_
#define NODE_POLICY_CACHE_CACHE_I_H_

#include <pthread.h>
#include <stdatomic.h>

#include "base/list.h"
#include "node/policy/cache/cache.h"
#include "node/policy/cache/disk_cache.h"

/* Bytes below the entry's `n` never change, so they are read without the lock. */
struct cache_segment {
    _Atomic(struct cache_segment *) next;
    size_t n, cap; /* Only the writer changes these. */
    char data[];
};
struct cache_entry {
    uint8_t key[CACHE_KEY_BYTES];
    struct cache_entry *next; /* The next entry in the bucket. */
    struct list link;         /* In the list of stored entries, oldest first. */
    struct list readers;
    struct cache_source source;
    struct cache_segment *first, *last;
    _Atomic uint32_t refs;
    size_t n;     /* Bytes published to readers. */
    size_t alloc; /* Bytes of memory used. */
    int64_t until_ms;
    enum cache_status status;
    bool in_table;       /* Lookups can find it. */
    bool remote;         /* It is copied from another node. */
    bool loading;        /* It is being read from disk. */
    _Atomic bool loaded; /* It was read from disk. */
};
struct cache_reader {
    struct letter letter;
    struct list link;
    struct cache *cache;
    struct cache_entry *entry;
    struct mailbox *mailbox;
    void (*on_update)(void *owner);
    void *owner; /* NULL if closed while a notification is in flight. */
    struct cache_segment *segment;
    size_t at, seen; /* The offset in the segment, and in the whole entry. */
    bool posted, was_stored;
    bool for_peer; /* It reads on behalf of another node. */
};
struct cache {
    struct disk_cache *disk; /* NULL without a disk tier. */
    pthread_mutex_t mutex;
    struct cache_entry **buckets;
    size_t n_buckets;
    struct list stored;
    uint64_t bytes_max;
    struct cache_counts counts;
};

void cache_lock(struct cache *c);
void cache_unlock(struct cache *c);
/* Appends bytes without publishing them to readers. */
void cache_entry_append(struct cache_entry *a, const char *p, size_t n);
/* Sets the final status, notifies the readers and releases the writer's reference. */
void cache_finish(struct cache *c, struct cache_entry *a, enum cache_status state,
                  int64_t until_ms);

/* Defined in cache_tier.c. */
void cache_write(struct cache *c, const struct cache_entry *a, int64_t until_ms);
void cache_load(struct cache *c, struct cache_entry *a); /* Fills @a from disk. */

#endif /* NODE_POLICY_CACHE_CACHE_I_H_ */

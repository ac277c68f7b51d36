/* What cache.c and cache_disk.c share. */
#ifndef NODE_POLICY_CACHE_CACHE_I_H_
#define NODE_POLICY_CACHE_CACHE_I_H_

#include <pthread.h>
#include <stdatomic.h>

#include "base/list.h"
#include "node/policy/cache/cache.h"
#include "node/policy/cache/kept.h"

/* Bytes below the answer's `n` never change: they are read without the lock. */
struct cache_piece {
    _Atomic(struct cache_piece *) next;
    size_t n, cap; /* Of the one who fills. */
    char data[];
};
struct cache_answer {
    uint8_t key[CACHE_KEY_BYTES];
    struct cache_answer *next; /* In its bucket. */
    struct list link;          /* Of those that are kept, oldest first. */
    struct list readers;
    struct cache_source source;
    struct cache_piece *first, *last;
    _Atomic uint32_t refs;
    size_t n;     /* Told to readers. */
    size_t alloc; /* What it takes in all. */
    int64_t until_ms;
    enum cache_news news;
    bool known;          /* It is in its bucket. */
    bool copy;           /* Of another node's. */
    bool loads;          /* Comes from the disk; */
    _Atomic bool loaded; /* has come from there. */
};
struct cache_reader {
    struct letter letter;
    struct list link;
    struct cache *cache;
    struct cache_answer *answer;
    struct mailbox *mailbox;
    void (*on_news)(void *owner);
    void *owner; /* NULL: closed while a letter is under way. */
    struct cache_piece *piece;
    size_t at, seen; /* In that piece; in all. */
    bool posted, kept;
    bool away; /* Of another node. */
};
struct cache {
    struct kept *disk; /* NULL: none. */
    pthread_mutex_t mutex;
    struct cache_answer **buckets;
    size_t n_buckets;
    struct list kept;
    uint64_t bytes_max;
    struct cache_counts counts;
};

void cache_lock(struct cache *c);
void cache_unlock(struct cache *c);
/* Appended, and not told to readers yet. */
void cache_answer_write(struct cache_answer *a, const char *p, size_t n);
/* Whoever filled it does not know it any more. */
void cache_over(struct cache *c, struct cache_answer *a, enum cache_news state, int64_t until_ms);

/* cache_disk.c */
void cache_write(struct cache *c, const struct cache_answer *a, int64_t until_ms);
void cache_load(struct cache *c, struct cache_answer *a); /* Filled from the disk. */

#endif /* NODE_POLICY_CACHE_CACHE_I_H_ */

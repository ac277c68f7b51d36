/* Answers that are given again, and those that come: who asks the same meanwhile reads along.
 *
 *   cache_get() ─► CACHE_FILL   cache_begin() -> cache_add()* -> cache_end(), or cache_drop()
 *              └─► CACHE_READ   a reader: on_news(), cache_read()* until it says CACHE_WHOLE
 *
 * In memory, one for all workers of a node; the oldest answers go when there is no room. A lock is
 * held for a few instructions, never while bytes are copied.
 * Thread: any; a reader belongs to the loop of its mailbox. */
#ifndef NODE_POLICY_CACHE_CACHE_H_
#define NODE_POLICY_CACHE_CACHE_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/chunkq.h"
#include "base/net/mailbox.h"

#define CACHE_KEY_BYTES    32
#define CACHE_ANSWER_BYTES (1u << 20)  /* A longer one is not kept. */
#define CACHE_ALONG_BYTES  (32u << 20) /* Nor goes on to readers from here. */
#define CACHE_NAME_BYTES   256

struct cache;
struct cache *cache_new(uint64_t bytes_max);
void cache_free(struct cache *c); /* Nobody fills or reads any more. */
struct kept;
/* What is kept is on the disk as well, and read there when it is not in memory: to its reader as if
 * another filled it. The cache's from now on. */
void cache_keep_on(struct cache *c, struct kept *disk);

/* Who answered, as the headers say it. */
struct cache_source {
    char provider[CACHE_NAME_BYTES], model[CACHE_NAME_BYTES];
    int64_t at_ms;
};
struct cache_answer;
struct cache_reader;

enum cache_got { CACHE_FILL, CACHE_READ };
/* @fresh: an answer that is there does not count, one that is coming does.
 * CACHE_FILL: *@ret_fill is the caller's to fill, once. CACHE_READ: *@ret_reader; @on_news comes by
 * letter when there is more, never from inside a call. */
enum cache_got cache_get(struct cache *c, const uint8_t key[CACHE_KEY_BYTES], int64_t now_ms,
                         bool fresh, struct mailbox *m, void (*on_news)(void *owner), void *owner,
                         struct cache_answer **ret_fill, struct cache_reader **ret_reader);

/* For another node: a reader of what is there, or (@kept false) of what is being filled by this
 * one. NULL: there is nothing. *@ret_until_ms: of one that is kept; else 0. */
struct cache_reader *cache_join(struct cache *c, const uint8_t key[CACHE_KEY_BYTES], int64_t now_ms,
                                bool kept, struct mailbox *m, void (*on_news)(void *owner),
                                void *owner, int64_t *ret_until_ms);

/* --- filling: each of the last two ends it --- */
void cache_begin(struct cache *c, struct cache_answer *a, const struct cache_source *s);
/* False: it is too long to be kept, and nobody reads it. */
bool cache_add(struct cache *c, struct cache_answer *a, const struct chunkq *q);
bool cache_is_read(struct cache *c, struct cache_answer *a);
/* It is filled with what another node has: no other reads it here. */
void cache_copies(struct cache *c, struct cache_answer *a);
/* Whole. @until_ms 0: it is not kept. */
void cache_end(struct cache *c, struct cache_answer *a, int64_t until_ms);
/* It will not be whole. @failed: by the provider, so that asking again one by one is of no use. */
void cache_drop(struct cache *c, struct cache_answer *a, bool failed);
/* What has been added so far, for who judges it; appended to @out. */
void cache_copy(const struct cache_answer *a, struct chunkq *out);

/* --- reading --- */
enum cache_news {
    CACHE_MORE,   /* More is to come. */
    CACHE_WHOLE,  /* That was all. */
    CACHE_BROKEN, /* It broke off, or never began, */
    CACHE_LEFT    /* because its client left: one of the readers may fill it. */
};
/* Appends what is new to @out; @whole: only once that is all of it. */
enum cache_news cache_read(struct cache_reader *r, bool whole, struct chunkq *out);
/* Once something has been read. */
const struct cache_source *cache_source(const struct cache_reader *r);
bool cache_was_kept(const struct cache_reader *r); /* It was whole when the reader came. */
/* It comes from the disk: who has waited for CACHE_DISK_MS tells so, and asks again. */
#define CACHE_DISK_MS 200
bool cache_is_loaded(const struct cache_reader *r);
void cache_waited(const struct cache_reader *r);
void cache_close(struct cache_reader *r); /* No on_news() follows. NULL is fine. */

struct cache_counts {
    uint64_t bytes, answers;
};
struct cache_counts cache_count(struct cache *c);

#endif /* NODE_POLICY_CACHE_CACHE_H_ */

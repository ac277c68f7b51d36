/* The in-memory response cache. It also coalesces requests: an identical request that arrives while
 * a response is being written reads that response as it grows.
 *
 *     cache_get() -> CACHE_FILL: cache_begin(), cache_add()..., cache_end() or cache_drop()
 *     cache_get() -> CACHE_READ: cache_read() after each on_update(), until the entry ends
 *
 * All workers of a node share one cache, which evicts its oldest entries first. The lock is never
 * held while response bytes are copied. Thread: any; a reader belongs to the loop of its
 * mailbox. */
#ifndef NODE_POLICY_CACHE_CACHE_H_
#define NODE_POLICY_CACHE_CACHE_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/chunkq.h"
#include "base/net/mailbox.h"

#define CACHE_KEY_BYTES    32
#define CACHE_ENTRY_BYTES  (1u << 20)  /* Larger responses are not cached. */
#define CACHE_SHARED_BYTES (32u << 20) /* Beyond this, coalesced readers are cut off too. */
#define CACHE_NAME_BYTES   256

struct cache;
struct cache *cache_new(uint64_t bytes_max);
void cache_free(struct cache *c); /* No writer or reader may remain. */
struct disk_cache;
/* Adds a disk tier, which the cache then owns. Entries are written through to it. A reader sees a
 * load from disk like an entry that another request is filling. */
void cache_attach_disk(struct cache *c, struct disk_cache *disk);

/* The provider and model that produced a response, and when. */
struct cache_source {
    char provider[CACHE_NAME_BYTES], model[CACHE_NAME_BYTES];
    int64_t at_ms;
    uint64_t cost_pusd; /* Readers may use it only once the entry is complete. */
};
struct cache_entry;
struct cache_reader;

enum [[nodiscard]] cache_get_result { CACHE_FILL, CACHE_READ };
/* Looks up @key. With @fresh, a stored response is discarded, but one in flight is still joined. On
 * CACHE_FILL the caller must fill *@ret_fill. On CACHE_READ it gets *@ret_reader, and @on_update is
 * called through @m when there is more to read, never from inside a call. */
enum cache_get_result cache_get(struct cache *c, const uint8_t key[CACHE_KEY_BYTES], int64_t now_ms,
                                bool fresh, struct mailbox *m, void (*on_update)(void *owner),
                                void *owner, struct cache_entry **ret_fill,
                                struct cache_reader **ret_reader);

/* Opens a reader on behalf of another node, or returns NULL. It reads a complete entry or, unless
 * @complete_only, one that this node is filling from a provider. *@ret_until_ms is the expiry of a
 * complete entry, otherwise 0. */
struct cache_reader *cache_join(struct cache *c, const uint8_t key[CACHE_KEY_BYTES], int64_t now_ms,
                                bool complete_only, struct mailbox *m,
                                void (*on_update)(void *owner), void *owner, int64_t *ret_until_ms);

/* --- filling; cache_end() and cache_drop() release the entry --- */
void cache_begin(struct cache *c, struct cache_entry *a, const struct cache_source *s);
/* Appends @q. Returns false if the response is too large to cache and no reader can use it. */
bool cache_add(struct cache *c, struct cache_entry *a, const struct chunkq *q);
bool cache_has_readers(struct cache *c, struct cache_entry *a);
/* Marks @a as a copy of another node's entry, so that other nodes do not wait for it here. */
void cache_mark_remote(struct cache *c, struct cache_entry *a);
void cache_set_cost(struct cache_entry *a, uint64_t pusd); /* After cache_begin(). */
/* Completes the entry. If @until_ms is 0, current readers get it but it is not stored. */
void cache_end(struct cache *c, struct cache_entry *a, int64_t until_ms);
/* Abandons the entry. @failed means that the provider failed, so retrying one by one is
 * pointless. */
void cache_drop(struct cache *c, struct cache_entry *a, bool failed);
/* Appends the bytes added so far to @out. Only the writer may call this. */
void cache_copy(const struct cache_entry *a, struct chunkq *out);

/* --- reading --- */
enum cache_status {
    CACHE_PENDING,  /* More data will follow. */
    CACHE_COMPLETE, /* The whole response has been read. */
    CACHE_FAILED,   /* The provider failed, before or during the response. */
    CACHE_ABANDONED /* The writer left; one of the readers may fill the entry. */
};
/* Appends unread bytes to @out. With @whole, appends nothing until the entry is complete. */
enum cache_status cache_read(struct cache_reader *r, bool whole, struct chunkq *out);
/* Valid once some bytes have been read. */
const struct cache_source *cache_source(const struct cache_reader *r);
bool cache_was_stored(const struct cache_reader *r); /* It was a hit, not a coalesced request. */
/* A reader that has waited this long for a load from disk calls cache_disk_timed_out() and repeats
 * its lookup. */
#define CACHE_DISK_MS 200
bool cache_is_loading(const struct cache_reader *r);
void cache_disk_timed_out(const struct cache_reader *r);
void cache_close(struct cache_reader *r); /* Stops on_update(). NULL is fine. */

struct cache_counts {
    uint64_t bytes, entries;
};
struct cache_counts cache_count(struct cache *c);

#endif /* NODE_POLICY_CACHE_CACHE_H_ */

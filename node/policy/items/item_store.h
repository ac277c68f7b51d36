/* Stores the items of translated Responses API calls, so that a later request to any node can refer
 * to them. README.md describes where the copies are. Thread: raft, unless noted. */
#ifndef NODE_POLICY_ITEMS_ITEM_STORE_H_
#define NODE_POLICY_ITEMS_ITEM_STORE_H_

#include "base/buf.h"
#include "base/net/mailbox.h"

#define ITEM_VALUE_BYTES_MAX (16u << 20)

struct consensus;
struct consensus_called;
struct disk_cache;

struct item_store_cfg {
    struct loop *loop;
    struct mailbox *mailbox; /* The raft loop's. */
    struct consensus *consensus;
    struct slice region;
    uint64_t bytes_max;
    struct disk_cache *disk; /* The store owns it. NULL keeps everything in memory. */
};

struct item_store;
struct item_store *item_store_new(const struct item_store_cfg *cfg);
void item_store_stop(struct item_store *s); /* Call this when the workers have stopped. */
void item_store_free(struct item_store *s); /* Call this when consensus has stopped. */
/* Serves another node's call. Returns false if the call is not for the store. */
bool item_store_on_called(struct item_store *s, const struct consensus_called *q);

/* Stores @value under @team's @name for @keep_ms, and empties the buffer. A read that begins later,
 * on any node, finds it. Thread: any. */
void item_store_put(struct item_store *s, struct slice team, struct slice name, uint64_t keep_ms,
                    struct buf *value);

/* Stores a short @value on every node that can be reached. Thread: any. */
void item_store_spread(struct item_store *s, struct slice team, struct slice name, uint64_t keep_ms,
                       struct slice value);
/* Replaces the value with an empty one in that way, for @keep_ms. Thread: any. */
void item_store_delete(struct item_store *s, struct slice team, struct slice name,
                       uint64_t keep_ms);

/* @value is empty if nothing was found. It is valid during the call. */
typedef void (*item_store_cb)(void *owner, struct slice value);
/* A value that is usually missing is spread, so that no search for it waits for other nodes. */
enum item_reach { ITEM_ANYWHERE, ITEM_HERE };
/* Calls @cb once, through @reply, which must stay open until then. Thread: any. */
void item_store_get(struct item_store *s, struct slice team, struct slice name,
                    enum item_reach reach, struct mailbox *reply, item_store_cb cb, void *owner);

#endif /* NODE_POLICY_ITEMS_ITEM_STORE_H_ */

/* Where conversations have their prompt caches, as far as hashing their keys does not tell.
 *
 * This is soft state of a fixed size. Nodes pass their entries to each other once, and a node that
 * lacks one merely sends a turn to a cold cache. Keys are keyed hashes, and no text is kept.
 * Thread: any, but for what is marked. */
#ifndef NODE_GOV_HEALTH_PLACEMENT_H_
#define NODE_GOV_HEALTH_PLACEMENT_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/levels.h"

#define PLACEMENT_KEEP_MS     3600000 /* The longest usual lifetime of a prompt cache. */
#define PLACEMENT_BRANCHES    8       /* A prefix with so many continuations is common. */
#define PLACEMENT_LOAD_MS_MAX 300000
#define PLACEMENT_NEWS_MAX    2048
#define ASK_PLACEMENTS        72 /* consensus_call.what; the body is from placements_take_news(). */

struct placement {
    uint64_t key;   /* Not 0. */
    uint64_t place; /* A hash of the target, the account or what is cached; 0 if not known. */
    uint64_t bytes; /* The size of the latest request there. */
    uint64_t used_ms;
};

enum placement_change {
    PLACEMENT_STAYED, /* It is ignored if the key has moved elsewhere in the meantime. */
    PLACEMENT_MOVED
};

struct placements;
struct placements *placements_new(void);
void placements_free(struct placements *t);

struct placement placements_get(struct placements *t, uint64_t key, uint64_t now_ms);
/* Returns true if placement_sender_wake() must be called. */
bool placements_put(struct placements *t, struct placement p, enum placement_change change);

/* Notes that @next follows @prefix, unless it is 0. Returns whether this node has seen that prefix
 * to be common. */
bool placements_branch(struct placements *t, uint64_t prefix, uint64_t next);
/* Counts a request, and returns whether this node has seen it PLACEMENT_BRANCHES times before. */
bool placements_repeat(struct placements *t, uint64_t request);
/* Adds @ms to this node's leaky bucket for @prefix. Returns how long that takes to drain, which is
 * at most PLACEMENT_LOAD_MS_MAX. */
uint64_t placements_load(struct placements *t, uint64_t prefix, uint64_t ms, uint64_t now_ms);

/* Appends the entries that other nodes have not been told. If there are none and @may_sleep, the
 * next one makes placements_put() return true. */
void placements_take_news(struct placements *t, bool may_sleep, struct buf *out);
/* Takes over the news of another node. Returns Q_EPROTO if it is malformed. */
int placements_hear(struct placements *t, struct slice news, uint64_t now_ms);

/* --- thread: raft --- */

struct consensus;
struct consensus_called;
struct loop;
struct placement_sender *placement_sender_new(struct loop *l, struct placements *t);
void placement_sender_free(struct placement_sender *s);
/* Sends the news now, and then regularly until there has been none for a while. */
void placement_sender_wake(struct placement_sender *s, struct consensus *c);
void placement_sender_called(struct placements *t, struct consensus *c,
                             const struct consensus_called *q, uint64_t now_ms);

#endif /* NODE_GOV_HEALTH_PLACEMENT_H_ */

/* Hints: what one request's end tells the request that follows it, on any node.
 *
 * This is soft state of a fixed size. A node passes each change to the others once, and nothing
 * waits for that. A request that misses a hint is served as if it were the first. Ids are keyed
 * hashes, and no text is kept.
 * Thread: any, but for what is marked. */
#ifndef NODE_GOV_HEALTH_HINTS_H_
#define NODE_GOV_HEALTH_HINTS_H_

#include <stdatomic.h>

#include "base/buf.h"
#include "base/crypto.h"

#define HINT_CALLERS    1024
#define HINT_TTL_MS_MAX 3600000
#define HINT_NEWS_MAX   2048
#define ASK_HINTS       76 /* consensus_call.what; the body is from hints_take_news(). */

/* The numbers are part of the wire protocol. */
enum hint_kind {
    HINT_BROKEN,    /* A request's stream has broken. The value identifies the target. */
    HINT_CUT_OFF,   /* Our output limit has cut off a conversation's turn. The value is tokens. */
    HINT_ABANDONED, /* A node keeps a call whose client has left, for that client's retry. */
    HINT_KINDS_N_
};

struct hint_id {
    struct sip_id hash;
    uint32_t caller; /* A hash of the API key's id. */
};

struct hint {
    enum hint_kind kind;
    struct hint_id id;
    uint64_t value;  /* 0 removes the hint. */
    uint64_t ttl_ms; /* It is cut to HINT_TTL_MS_MAX. */
};

struct hints {
    /* When the last hint of a kind expires, of all callers and of each. Callers may collide. */
    _Atomic uint64_t any_until_ms[HINT_KINDS_N_];
    _Atomic uint64_t until_ms[HINT_KINDS_N_][HINT_CALLERS];
    struct hint_table *table;
};

struct hints *hints_new(void);
void hints_free(struct hints *h);

/* These two take no lock. After false, the request need not compute its id. */
static inline bool hints_exist(const struct hints *h, enum hint_kind kind, uint64_t now_ms)
{
    return now_ms < atomic_load_explicit(&h->any_until_ms[kind], memory_order_relaxed);
}

static inline bool hints_exist_for(const struct hints *h, enum hint_kind kind, uint32_t caller,
                                   uint64_t now_ms)
{
    return now_ms <
           atomic_load_explicit(&h->until_ms[kind][caller % HINT_CALLERS], memory_order_relaxed);
}

/* Returns the hint's value, or 0. */
uint64_t hints_get(struct hints *h, enum hint_kind kind, struct hint_id id, uint64_t now_ms);

struct hints_change {
    uint64_t old_value; /* 0 if there was none. */
    bool must_send;     /* hints_send() must be called. */
};
/* Sets or removes a hint. If the table is full, one that expires soon is dropped. */
struct hints_change hints_put(struct hints *h, const struct hint *hint, uint64_t now_ms);

/* Appends the changes that other nodes have not been told. */
void hints_take_news(struct hints *h, struct buf *out);
/* Takes over the news of another node. Returns Q_EPROTO if it is malformed. */
int hints_hear(struct hints *h, struct slice news, uint64_t now_ms);

/* --- thread: raft --- */

struct consensus;
struct consensus_called;
void hints_send(struct hints *h, struct consensus *c);
void hints_called(struct hints *h, struct consensus *c, const struct consensus_called *q,
                  uint64_t now_ms);

#endif /* NODE_GOV_HEALTH_HINTS_H_ */

/* Texts in a table, each with the hash of its own and of the one before it:
 *
 *   hash(no) = SHA-256(hash(before no) | text(no))
 *
 * so that one that was changed, left out or put in is found by anyone with the texts and the hashes
 * (`quoratectl audit verify`). It is bounded: the oldest go, and what the chain begins with then is
 * the hash of the last that went.
 *
 * Record 0 is the book: what went, what came last, and how many bytes are there. */
#ifndef RAFT_CHAIN_H_
#define RAFT_CHAIN_H_

#include "raft/table/table.h"

#define CHAIN_HASH_BYTES 32

struct chain_link { /* Valid until the next write. */
    uint64_t no;
    const uint8_t *hash;
    struct slice text;
};

int chain_bind(void *head, struct slice key, struct slice value); /* Of the table's type. */
/* @no is above all that were added. Then the oldest go while there are more than @n_max, or more
 * than @bytes_max bytes of text; the newest stays. @leaves, if set, sees each one that goes. */
void chain_add_watched(struct table *t, uint64_t no, struct slice text, size_t n_max,
                       size_t bytes_max, void (*leaves)(void *arg, const struct chain_link *l),
                       void *arg);
/* The first above @after. False: there is none. */
bool chain_next(const struct table *t, uint64_t after, struct chain_link *ret);
/* The last that went: 0, and a hash of zeros, while none has. */
uint64_t chain_start(const struct table *t, uint8_t ret_hash[CHAIN_HASH_BYTES]);
/* Of a table that was restored: Q_EPROTO when the book is not that of its links, or one is above
 * @no_max. The hashes are not checked here; `audit verify` does that. */
int chain_check(const struct table *t, uint64_t no_max);

#endif /* RAFT_CHAIN_H_ */

/* Finds recent chunks (chunks.h) by their hash. It is a set-associative table that grows up to a
 * fixed size. A chunk that it has forgotten is merely stored again. */
#ifndef STORAGE_CHUNK_INDEX_H_
#define STORAGE_CHUNK_INDEX_H_

#include "base/crypto.h"

struct chunk_slot {
    struct sip_id hash;
    uint64_t no;
    /* The length of the chunk that followed it last time, and where that is in the index. */
    uint32_t next_bytes, next_set;
};

struct chunk_index { /* All zeros is an empty one. */
    struct chunk_slot *slots;
    size_t n_sets, n_entered;
};

/* Makes room for @n more hashes, which may move all slots. */
void chunk_index_reserve(struct chunk_index *x, size_t n);
/* Moves the slot of @hash to the front of its set. If there is none, it takes the last, and its
 * number is 0. Room must have been reserved. */
struct chunk_slot *chunk_index_slot(struct chunk_index *x, struct sip_id hash);
void chunk_index_deinit(struct chunk_index *x);

#endif /* STORAGE_CHUNK_INDEX_H_ */

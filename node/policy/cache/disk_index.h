/* Maps cache keys to locations on disk. It is a set-associative table that is read without a
 * lock. A full row doubles the table, or at its greatest size overwrites its oldest entry. A read
 * in that instant may miss. It stores 30 bits of each id, of which a grown table uses some for the
 * row, so up to 4 in a million lookups are false hits. They cost a read and are otherwise harmless,
 * because decryption authenticates the whole key.
 * Thread: any for reads, one for writes. */
#ifndef NODE_POLICY_CACHE_DISK_INDEX_H_
#define NODE_POLICY_CACHE_DISK_INDEX_H_

#include <stddef.h>

#include "base/crypto.h"

struct disk_location {
    uint64_t at; /* Increases with time. Below 2^56 and never 0. */
    int64_t until_ms;
};

struct disk_index;
struct disk_index *disk_index_new(size_t n); /* Grows to at least @n entries of 16 bytes. */
void disk_index_free(struct disk_index *p);
/* Finds an entry that has not expired and whose location is not below @oldest. */
bool disk_index_find(const struct disk_index *p, struct sip_id id, uint64_t oldest, int64_t now_ms,
                     struct disk_location *ret);
void disk_index_set(struct disk_index *p, struct sip_id id, struct disk_location location);
void disk_index_forget(struct disk_index *p, struct sip_id id);

#endif /* NODE_POLICY_CACHE_DISK_INDEX_H_ */

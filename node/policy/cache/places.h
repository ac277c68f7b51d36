/* Where on the disk an answer is: a table of a fixed size, read without a lock. When a row is full,
 * the oldest place in it is forgotten. What it gives may be wrong, once in a billion: the answer
 * itself is sealed with its whole key. Thread: any reads, one writes. */
#ifndef NODE_POLICY_CACHE_PLACES_H_
#define NODE_POLICY_CACHE_PLACES_H_

#include <stddef.h>

#include "base/crypto.h"

struct place {
    uint64_t at; /* Grows with time; below 2^56, never 0. */
    int64_t until_ms;
};

struct places;
struct places *places_new(size_t n); /* Room for so many, at 16 bytes each. */
void places_free(struct places *p);
/* Of one that is not over, and not below @oldest. */
bool places_find(const struct places *p, struct sip_id id, uint64_t oldest, int64_t now_ms,
                 struct place *ret);
void places_set(struct places *p, struct sip_id id, struct place place);
void places_forget(struct places *p, struct sip_id id);

#endif /* NODE_POLICY_CACHE_PLACES_H_ */

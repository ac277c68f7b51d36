/* The index of the semantic cache. It finds the cached question with the most similar embedding
 * within a partition, which holds requests that are identical except for the question. It is in
 * memory and bounded, and evicts its oldest entries first. Thread: any. */
#ifndef NODE_POLICY_CACHE_NEARBY_H_
#define NODE_POLICY_CACHE_NEARBY_H_

#include "node/policy/cache/cache.h"
#include "node/policy/cache/equivalence.h"

#define NEARBY_DIMS_MAX 4096
#define NEARBY_ONE      10000 /* The value that stands for a similarity of 1. */

/* An embedding quantized to 8 bits. Only its direction matters. */
struct nearby_vector {
    int8_t v[NEARBY_DIMS_MAX];
    size_t n;
};
/* Returns false if the embedding is empty, zero, infinite or has too many dimensions. */
bool nearby_vector_of(const double *from, size_t n, struct nearby_vector *ret);

struct nearby;
struct nearby *nearby_new(uint64_t bytes_max);
void nearby_free(struct nearby *n); /* NULL is fine. */

struct nearby_question {
    /* The partition, and the response's cache key. */
    uint8_t part[CACHE_KEY_BYTES], key[CACHE_KEY_BYTES];
    struct nearby_vector vector;
    char text[ALIKE_BYTES_MAX + 1];
    int64_t until_ms;
};
void nearby_add(struct nearby *n, const struct nearby_question *q);
/* Finds the question most similar to @q that passes equivalence.h, and copies its key, text and
 * expiry to @ret. Returns the similarity, or 0 if none reaches @threshold. */
int64_t nearby_find(struct nearby *n, const struct nearby_question *q, int64_t now_ms,
                    int64_t threshold, struct nearby_question *ret);

#endif /* NODE_POLICY_CACHE_NEARBY_H_ */

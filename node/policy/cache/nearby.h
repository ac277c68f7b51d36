/* Questions whose answers are kept, by what they are about: the nearest one within a part, of which
 * everything but the question is the same. In memory, bounded; the oldest make room.
 * Thread: any. */
#ifndef NODE_POLICY_CACHE_NEARBY_H_
#define NODE_POLICY_CACHE_NEARBY_H_

#include "node/policy/cache/alike.h"
#include "node/policy/cache/cache.h"

#define NEARBY_DIMS_MAX 4096
#define NEARBY_ONE      10000 /* Similarity is told in parts of it. */

/* What an embedding says: its direction. */
struct nearby_vector {
    int8_t v[NEARBY_DIMS_MAX];
    size_t n;
};
/* False: there is nothing in it, or too much. */
bool nearby_vector_of(const double *from, size_t n, struct nearby_vector *ret);

struct nearby;
struct nearby *nearby_new(uint64_t bytes_max);
void nearby_free(struct nearby *n); /* NULL is fine. */

struct nearby_question {
    uint8_t part[CACHE_KEY_BYTES], key[CACHE_KEY_BYTES]; /* Where it is looked for; its answer. */
    struct nearby_vector vector;
    char text[ALIKE_BYTES_MAX + 1];
    int64_t until_ms;
};
void nearby_add(struct nearby *n, const struct nearby_question *q);
/* The nearest one to @q that may have the same answer (alike.h); @ret gets its key, text and end.
 * Gives how similar it is; 0: there is none of at least @least. */
int64_t nearby_find(struct nearby *n, const struct nearby_question *q, int64_t now_ms,
                    int64_t least, struct nearby_question *ret);

#endif /* NODE_POLICY_CACHE_NEARBY_H_ */

/* A Bloom filter over the field values of a block's rows, which lets a search skip the block. */
#ifndef NODE_TELEMETRY_STORE_BLOOM_H_
#define NODE_TELEMETRY_STORE_BLOOM_H_

#include "node/telemetry/store/query.h"

#define BLOOM_RECENT 4096

struct bloom { /* A filter under construction. */
    struct buf hashes;
    uint64_t recent[BLOOM_RECENT]; /* Drops repeated values, which would inflate the filter. */
};
void bloom_begin(struct bloom *s);
void bloom_add(struct bloom *s, const struct row *r);
void bloom_end(struct bloom *s, struct buf *out);
/* Returns false if no row can match. About 1% of positives are false. */
bool bloom_may_match(struct slice bloom, const struct query *q);
/* Returns false if the block has no permanent row. */
bool bloom_may_have_permanent(struct slice bloom);

#endif /* NODE_TELEMETRY_STORE_BLOOM_H_ */

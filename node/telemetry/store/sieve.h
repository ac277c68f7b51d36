/* Whether a block can hold a row with some values, without reading it. */
#ifndef NODE_TELEMETRY_STORE_SIEVE_H_
#define NODE_TELEMETRY_STORE_SIEVE_H_

#include "node/telemetry/store/query.h"

#define SIEVE_RECENT 4096

struct sieve { /* While it is made, of all rows of a block. */
    struct buf hashes;
    uint64_t recent[SIEVE_RECENT]; /* Most values repeat, and need no more bits for that. */
};
void sieve_begin(struct sieve *s);
void sieve_add(struct sieve *s, const struct row *r);
void sieve_end(struct sieve *s, struct buf *out);
/* False: none of them matches. One in a hundred times true for nothing. */
bool sieve_may_match(struct slice sieve, const struct query *q);
/* False: none of them lasts. */
bool sieve_may_last(struct slice sieve);

#endif /* NODE_TELEMETRY_STORE_SIEVE_H_ */

/* A keyed hash of each message of a body. Guardrails and the response cache both identify messages
 * by it, so a body is hashed once.
 * Thread: any. */
#ifndef BASE_HTTP_JSONDIGEST_H_
#define BASE_HTTP_JSONDIGEST_H_

#include "base/chunkq.h"
#include "base/crypto.h"
#include "base/http/jsonindex.h"

#define JSONDIGEST_BYTES     BULK_HASH_BYTES
#define JSONDIGEST_KEY_BYTES 32
/* A smaller body is not worth indexing by digests. */

/* Hashes the items of @x, the index of @body, unless that has been done. The hash key is derived
 * from the second half of @key, so that the first half can serve another purpose. */
void jsondigest_items(struct jsonindex *x, const struct chunkq *body,
                      const uint8_t key[JSONDIGEST_KEY_BYTES]);

static inline struct slice jsondigest_of(const struct jsonindex *x, size_t item)
{
    return slice_of(x->digests.p + item * JSONDIGEST_BYTES, JSONDIGEST_BYTES);
}

#endif /* BASE_HTTP_JSONDIGEST_H_ */

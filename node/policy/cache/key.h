/* Builds cache keys, and decides which responses may be cached. A key covers everything in a
 * request except a list of fields known to be irrelevant, so that an unknown field always changes
 * the key. */
#ifndef NODE_POLICY_CACHE_KEY_H_
#define NODE_POLICY_CACHE_KEY_H_

#include <stdbool.h>

#include "base/body/body.h"
#include "base/buf.h"
#include "base/chunkq.h"
#include "base/http/headers.h"
#include "node/policy/cache/cache.h"

#define CACHE_BODY_BYTES (1u << 20) /* Larger requests are not cached. */

/* Appends @part with its length, so that different requests never give the same bytes. */
void cache_key_part(struct buf *b, struct slice part);
/* Appends the relevant members of @body, a JSON object. Returns false if the request is not
 * cacheable, for example because it stores or refers to state at the provider. */
bool cache_key_body(struct buf *b, struct slice body);
/* The same for a valid body. If it has been hashed, digests stand for its messages. */
bool cache_key_members(struct buf *b, struct body body);
/* Appends the relevant headers among those forwarded to the provider. */
void cache_key_headers(struct buf *b, const struct headers *h);

#endif /* NODE_POLICY_CACHE_KEY_H_ */

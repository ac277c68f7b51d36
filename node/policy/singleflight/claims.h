/* Which node fills an answer, of those of a region. Each key belongs to one of them; the others ask
 * it before they ask a provider. What is forgotten here costs a request more, and no wrong answer.
 * Thread: any. */
#ifndef NODE_POLICY_SINGLEFLIGHT_CLAIMS_H_
#define NODE_POLICY_SINGLEFLIGHT_CLAIMS_H_

#include <stdint.h>

#include "base/limits.h"
#include "base/slice.h"
#include "node/policy/cache/cache.h"

#define CLAIM_MS 600000 /* So long a key stays with who fills it. */

struct claims;
struct claims *claims_new(void);
void claims_free(struct claims *c); /* NULL is fine. */
/* Who fills it: @by, unless somebody else does who is not @gone. It holds for @ms. */
void claims_take(struct claims *c, const uint8_t key[CACHE_KEY_BYTES], struct slice by,
                 struct slice gone, int64_t now_ms, int64_t ms, char ret[NAME_BYTES_MAX + 1]);

#endif /* NODE_POLICY_SINGLEFLIGHT_CLAIMS_H_ */

/* Records which node of a region is filling each cache key. Every key has an owner node that keeps
 * its claim, and the others consult the owner before calling a provider. A lost claim costs one
 * extra provider request, never a wrong response. Thread: any. */
#ifndef NODE_POLICY_SINGLEFLIGHT_CLAIMS_H_
#define NODE_POLICY_SINGLEFLIGHT_CLAIMS_H_

#include <stdint.h>

#include "base/limits.h"
#include "base/slice.h"
#include "node/policy/cache/cache.h"

#define CLAIM_MS 600000 /* How long a claim lasts. */

struct claims;
struct claims *claims_new(void);
void claims_free(struct claims *c); /* NULL is fine. */
/* Claims @key for @node for @ms, unless a node other than @failed holds it. Writes the holder's
 * name to @ret. */
void claims_take(struct claims *c, const uint8_t key[CACHE_KEY_BYTES], struct slice node,
                 struct slice failed, int64_t now_ms, int64_t ms, char ret[NAME_BYTES_MAX + 1]);

#endif /* NODE_POLICY_SINGLEFLIGHT_CLAIMS_H_ */

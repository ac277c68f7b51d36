/* What an answer depends on: all that a request says, but for a list of what cannot matter. Never
 * the other way round: a field that nobody has thought of must make another key. */
#ifndef NODE_POLICY_CACHE_KEY_H_
#define NODE_POLICY_CACHE_KEY_H_

#include <stdbool.h>

#include "base/buf.h"
#include "base/http/headers.h"
#include "node/policy/cache/cache.h"

#define CACHE_BODY_BYTES (1u << 20) /* Of a longer request the answer is not kept. */

/* Appended with their lengths, so that no two requests give the same bytes. */
void cache_key_part(struct buf *b, struct slice part);
/* False: an answer to @body, a JSON object, is not to be given again: the provider keeps something
 * of it, or reads what the request only refers to. */
bool cache_key_body(struct buf *b, struct slice body);
/* Of headers that go on to the provider. */
void cache_key_headers(struct buf *b, const struct headers *h);

/* Whether the answer asks its client to call a tool. May say yes of one that only looks like it. */
bool cache_calls_tools(struct slice answer);
/* Whether its reason to end is a failure, which came with the status 200. */
bool cache_has_failed(struct slice answer);

#endif /* NODE_POLICY_CACHE_KEY_H_ */

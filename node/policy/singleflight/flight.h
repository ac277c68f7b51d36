/* The same request at several nodes of a region is one request to a provider. Each key belongs to a
 * node, which the others ask first, for a few milliseconds at most:
 *
 *   "it is yours"    this node asks the provider, and the others read here
 *   "n2 has it"      the answer is read at n2, as it comes
 *   the answer       it is there
 *
 * Who does not answer is passed over: then the next one in the key's order is asked, and in the end
 * every node asks for itself. A node that dies while it fills loses its readers, who ask again.
 * Thread: worker. */
#ifndef NODE_POLICY_SINGLEFLIGHT_FLIGHT_H_
#define NODE_POLICY_SINGLEFLIGHT_FLIGHT_H_

#include "node/gov/gov.h"
#include "node/http/client/fetch.h"
#include "node/http/server/exchange.h"
#include "node/policy/cache/cache.h"
#include "node/policy/singleflight/claims.h"

/* Of a worker. */
struct flights {
    struct loop *loop;
    struct upstream *upstream;
    struct gov_worker *gov;
    struct cache *cache;
    struct mailbox *mailbox;
    struct claims *claims; /* The node's; NULL: it asks nobody. */
    struct slice name, region;
    size_t n;                /* Under way, */
    void (*over)(void *arg); /* told when one ends. */
    void *arg;
    struct {
        uint64_t who, until_ms;
    } downs[8]; /* Nodes that did not answer lately. */
};

struct flight;
/* @fill is the caller's to fill, if nobody else does. NULL: so it is. Else @decided follows once,
 * never from inside a call: @mine, or @fill is being filled with another node's answer, and is not
 * the caller's any more. */
struct flight *flight_start(struct flights *w, struct view *v, const uint8_t key[CACHE_KEY_BYTES],
                            struct cache_answer *fill, void (*decided)(void *owner, bool mine),
                            void *owner);
void flight_leave(struct flight *f); /* Nobody waits any more; @fill stays the caller's. */

/* Another node asks. False: it is none of these requests. */
bool flight_serve(struct exchange *e, struct flights *w);

#endif /* NODE_POLICY_SINGLEFLIGHT_FLIGHT_H_ */

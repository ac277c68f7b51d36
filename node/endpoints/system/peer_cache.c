/* Other nodes look up this node's response cache here. They have no key; node/policy/singleflight
 * authenticates them. */
#include "base/check.h"
#include "node/pipeline/request/worker.h"

static void peer_cache_serve(struct exchange *e, struct req_worker *w)
{
    bool served = singleflight_serve(e, &w->flights);

    ASSERT(served); /* The row matches only the prefix that it serves. */
}

const struct handler peer_cache_handler = {.serve = peer_cache_serve};

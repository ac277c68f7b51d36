/* Recognizes a provider at the gateway's own address, where llama.cpp's default port puts it.
 * Thread: raft. */
#ifndef NODE_ADMIN_ADVICE_ADVICE_ADDRESS_H_
#define NODE_ADMIN_ADVICE_ADVICE_ADDRESS_H_

#include "base/http/url.h"
#include "raft/state/fsm.h"

/* Returns a sentence about "its base_url" if @url leads to a node of the cluster, or else NULL. */
const char *advice_address_fault(const struct fsm *f, struct slice provider, const struct url *url,
                                 struct arena *a);

#endif /* NODE_ADMIN_ADVICE_ADVICE_ADDRESS_H_ */

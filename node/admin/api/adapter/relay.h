/* Carries a management request from the gateway's port to the admin API, and its response back.
 *
 *   the client's worker -> Raft loop -> worker 0 -> the client's worker
 *
 * Only the Raft loop knows whether worker 0 still takes letters. */
#ifndef NODE_ADMIN_API_ADAPTER_RELAY_H_
#define NODE_ADMIN_API_ADAPTER_RELAY_H_

#include "node/admin/api/forward.h"

struct req_worker;
/* Worker @w. Responds to @e. @is_stopping is read on the Raft loop. */
void adapter_relay(struct exchange *e, struct req_worker *w, const struct forward_host *host,
                   const bool *is_stopping);

#endif /* NODE_ADMIN_API_ADAPTER_RELAY_H_ */

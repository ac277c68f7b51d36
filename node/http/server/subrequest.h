/* Subrequests: requests that the gateway makes to itself, usually on behalf of a waiting client.
 * They pass through the normal pipeline, so the key's budgets and limits apply. */
#ifndef NODE_HTTP_SERVER_SUBREQUEST_H_
#define NODE_HTTP_SERVER_SUBREQUEST_H_

#include "node/http/server/exchange.h"

struct subrequest;
/* @status is 0 if the subrequest was aborted. The subrequest is freed when this returns. */
typedef void (*subrequest_cb)(void *owner, int status, struct slice response);
/* POSTs @body to @path with headers @h on behalf of @as. @cb is called once, never from within this
 * call, unless subrequest_cancel() comes first. The caller must cancel before @as ends. */
struct subrequest *subrequest_start(struct exchange *as, struct slice path, const struct headers *h,
                                    struct slice body, subrequest_cb cb, void *owner);
/* Like subrequest_start(), but sends to @to, another listener on this loop, which treats the
 * request as external. */
struct serve;
struct subrequest *subrequest_forward(struct serve *to, struct exchange *as, struct slice path,
                                      const struct headers *h, struct slice body, subrequest_cb cb,
                                      void *owner);
/* Like subrequest_start(), but without a client: it runs as the API key whose ID is @key. */
struct subrequest *subrequest_start_as_key(struct serve *to, struct slice key, struct slice path,
                                           const struct headers *h, struct slice body,
                                           subrequest_cb cb, void *owner);
/* Returns that key ID, or an empty slice for a client's request. */
struct slice subrequest_key(struct exchange *e);
void subrequest_cancel(struct subrequest *i);
bool exchange_is_subrequest(const struct exchange *e);

#endif /* NODE_HTTP_SERVER_SUBREQUEST_H_ */

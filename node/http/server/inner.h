/* A request of our own to the gateway itself, in the name of a client who waits meanwhile: its key,
 * so its budgets and limits. It goes the way of any other. */
#ifndef NODE_HTTP_SERVER_INNER_H_
#define NODE_HTTP_SERVER_INNER_H_

#include "node/http/server/exchange.h"

struct inner;
/* @status 0: it broke off. The inner request is freed when this returns. */
typedef void (*inner_cb)(void *owner, int status, struct slice answer);
/* POSTs @body to @path with @h as its headers. @cb follows once, never from inside this call, or
 * inner_cancel() comes first: at the latest when @as ends. */
struct inner *inner_ask(struct exchange *as, struct slice path, const struct headers *h,
                        struct slice body, inner_cb cb, void *owner);
/* The same for a client of another listener of this loop: @to takes it as one from outside. */
struct serve;
struct inner *inner_relay(struct serve *to, struct exchange *as, struct slice path,
                          const struct headers *h, struct slice body, inner_cb cb, void *owner);
/* The same without any client, in the name of the key with the id @key. */
struct inner *inner_own(struct serve *to, struct slice key, struct slice path,
                        const struct headers *h, struct slice body, inner_cb cb, void *owner);
struct slice inner_key(struct exchange *e); /* That id; "" for what a client has sent. */
void inner_cancel(struct inner *i);
bool exchange_is_inner(const struct exchange *e);

#endif /* NODE_HTTP_SERVER_INNER_H_ */

/* A TCP connection through an HTTP proxy's CONNECT method. Thread: the loop's. */
#ifndef BASE_NET_TUNNEL_H_
#define BASE_NET_TUNNEL_H_

#include "base/net/dial_i.h"
#include "base/net/stream.h"

struct tunnel;
/* Like dial_start(), for @to->host behind @to->proxy_host. */
struct tunnel *tunnel_start(struct loop *l, const struct stream_dial *to, dial_cb cb, void *arg);
/* The callback is not called any more. Accepts NULL. */
void tunnel_cancel(struct tunnel *t);

/* Returns the status of the proxy's response, Q_EAGAIN if its head is incomplete, or Q_EPROTO. The
 * client speaks first in a tunnel, so nothing may follow the head of a 2xx response. */
[[nodiscard]] int tunnel_response_parse(struct slice bytes);

#endif /* BASE_NET_TUNNEL_H_ */

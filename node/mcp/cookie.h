/* The cookies with which a load balancer keeps a session on one replica. Does no I/O. */
#ifndef NODE_MCP_COOKIE_H_
#define NODE_MCP_COOKIE_H_

#include "base/http/headers.h"

/* Returns the value of the Cookie header that follows a response with the headers @h. A session has
 * one URL, so the scope of a cookie is ignored. Those beyond MCP_COOKIE_BYTES_MAX are left out.
 * It is fuzzed. */
struct slice mcp_cookie_read(const struct headers *h, struct arena *a);

#endif /* NODE_MCP_COOKIE_H_ */

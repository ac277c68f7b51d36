/* Lists all addresses of a name, for a caller that wants to reach each of them and not just one.
 * Thread: the loop's. */
#ifndef BASE_NET_RESOLVE_H_
#define BASE_NET_RESOLVE_H_

#include <stddef.h>

#include "base/net/loop.h"

#define RESOLVE_ADDRS_MAX  16
#define RESOLVE_ADDR_BYTES 64

struct dns_query;
struct resolve {
    /* Called once, possibly before resolve_start() returns. @why is set if `n` is 0. */
    void (*cb)(struct resolve *r, const char *why);
    char addrs[RESOLVE_ADDRS_MAX][RESOLVE_ADDR_BYTES]; /* "127.0.0.1:8082", "[::1]:8082" */
    size_t n;
    struct dns_query *query; /* Internal. */
};

/* Returns Q_EINVAL, without a callback, if @addr is not HOST:PORT. */
[[nodiscard]] int resolve_start(struct resolve *r, struct loop *l, const char *addr);
void resolve_cancel(struct resolve *r); /* Harmless if none is under way. */

#endif /* BASE_NET_RESOLVE_H_ */

/* Finds out where and how users log in at an MCP server:
 *
 *   the server's 401 -> resource metadata -> the issuer's metadata -> registration
 *
 * Every login registers a client of its own, so no node keeps anything for it, and an issuer that
 * forgets clients affects no later login. Thread: worker. */
#ifndef NODE_MCP_LOGIN_DISCOVERY_H_
#define NODE_MCP_LOGIN_DISCOVERY_H_

#include "node/mcp/login/host.h"

#define MCP_DISCOVERY_URLS_MAX 3

struct mcp_discovery {
    struct mcp_work work;  /* The caller initializes it. It holds the results. */
    struct slice redirect; /* The redirect URI, or "" to stop before the registration. */
    void (*done)(struct mcp_discovery *d); /* Never called from within mcp_discovery_start(). */

    int status;
    struct errmsg err; /* It completes "The MCP server NAME failed: ". */
    struct mcp_issuer issuer;
    struct mcp_client client;
    struct slice scope;

    /* The rest is private. */
    struct slice metadata_url, expected_issuer;
    struct slice urls[MCP_DISCOVERY_URLS_MAX]; /* Where the next document may be. */
    size_t n_urls, n_tried;
};

void mcp_discovery_start(struct mcp_discovery *d);
/* Returns where to send the browser. */
struct slice mcp_discovery_authorize_url(struct mcp_discovery *d, struct slice state,
                                         struct slice challenge);

#endif /* NODE_MCP_LOGIN_DISCOVERY_H_ */

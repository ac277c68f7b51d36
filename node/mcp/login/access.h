/* Gets a user's access token for an MCP server, and refreshes it when it is due.
 *
 *   read -> claim -> token endpoint -> store
 *     ^-- wait while another request, on any node, has the claim
 *
 * A refresh continues if its request is canceled, because the new tokens exist nowhere else.
 * Thread: worker. */
#ifndef NODE_MCP_LOGIN_ACCESS_H_
#define NODE_MCP_LOGIN_ACCESS_H_

#include "node/mcp/login/host.h"

struct mcp_access_result { /* It is valid during the callback. */
    int status;            /* 0; Q_EPERM if the user has to log in; or another failure. */
    struct slice token;
    uint64_t version;
    const char *why;
};

struct mcp_access_request {
    struct mcp_host *host;
    struct view *view;
    const struct view_mcp_server *server;
    struct mcp_login_id id;
    uint64_t rejected; /* The version of a token that the server has rejected, or 0. */
    /* It is called once, and never from within mcp_access_start(). */
    void (*done)(void *owner, const struct mcp_access_result *r);
    void *owner;
};

struct mcp_access_job;
struct mcp_access_job *mcp_access_start(const struct mcp_access_request *q);
void mcp_access_cancel(struct mcp_access_job *j); /* NULL is fine. */

#endif /* NODE_MCP_LOGIN_ACCESS_H_ */

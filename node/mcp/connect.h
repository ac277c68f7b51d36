/* Finds or opens the gateway's session with one joined server, when a client's session has none or
 * the server has forgotten it:
 *
 *   read the table -> initialize -> notifications/initialized -> settings -> store -> read again
 *
 * Nodes that race all adopt the session that was stored first, and close their own. The work goes
 * on when its owner cancels, so that a slow server is connected for the next message.
 * Thread: worker. */
#ifndef NODE_MCP_CONNECT_H_
#define NODE_MCP_CONNECT_H_

#include "node/mcp/remote.h"

enum mcp_connect_mode {
    MCP_CONNECT_FIND,  /* Only looks for a session that another request has opened. */
    MCP_CONNECT_OPEN,  /* Opens one if there is none. */
    MCP_CONNECT_VERIFY /* The same, but only if a ping confirms that the old one is gone. */
};

struct mcp_connect;

/* @link must have a session. @done gets a binding, or else NULL and a failure. It is never called
 * from within this function. */
struct mcp_connect *mcp_connect_start(const struct mcp_link *link, enum mcp_connect_mode mode,
                                      void (*done)(void *owner, const struct mcp_binding *b,
                                                   const struct mcp_failure *f),
                                      void *owner);
void mcp_connect_cancel(struct mcp_connect *c); /* NULL is fine. */

/* Replaces @b, a binding of @session with @server, with the one in @sessions if that is newer.
 * Returns whether it has. */
bool mcp_connect_refresh(const struct view *v, const struct table *sessions,
                         const struct mcp_session *session, const struct view_mcp_server *server,
                         struct arena *a, struct mcp_binding *b);
/* Appends the change that stores @b in place of the binding of its generation. */
void mcp_connect_encode(const struct view *v, const struct mcp_session_key *key,
                        const struct mcp_binding *b, struct buf *changes);
/* Returns the mark with which a new session at @server is brought up to date with @m, if that sets
 * the log level or changes a subscription. An empty @server stands for all. */
bool mcp_connect_setting(const struct view *v, const struct mcp_session_key *key,
                         struct slice server, const struct mcp_message *m, struct arena *a,
                         struct mcp_session_change *ret);

#endif /* NODE_MCP_CONNECT_H_ */

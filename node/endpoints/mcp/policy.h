/* What operators decide about tool calls: toolsets, rules on arguments, what a server learns of its
 * caller, and the form of refusals. Thread: worker, unless a function says otherwise. */
#ifndef NODE_ENDPOINTS_MCP_POLICY_H_
#define NODE_ENDPOINTS_MCP_POLICY_H_

#include "node/endpoints/mcp/mcp_i.h"

/* What @k may use of @tool at @server, within the toolset of the client's URL if it names one. @v
 * may be newer than the request's view. Thread: any. */
enum mcp_access mcp_policy_access(const struct mcp_exchange *x, const struct view *v,
                                  const struct view_key *k, struct slice server, struct slice tool);
/* Whether a tool's name must be one that the server lists. A server that ignores case would
 * otherwise run DROP_TABLE despite an exclusion or a rule for drop_table. */
bool mcp_policy_needs_exact_name(const struct mcp_exchange *x, const struct view_mcp_server *s);

/* Whether the message is a tool call to a server with rules on arguments. */
static inline bool mcp_policy_has_rules(const struct mcp_exchange *x)
{
    return x->purpose == MCP_FOR_TOOL && x->n_legs == 1 && !x->logs_in &&
           x->legs->link.server->spec.n_rules > 0;
}
/* Sets x->violation if the call breaks a rule. Thread: any, through borrow_run(). */
void mcp_policy_check_arguments(void *exchange, struct arena *a);

/* Sets link->caller and link->audience, if the server has opted in. */
void mcp_policy_introduce(const struct mcp_exchange *x, struct mcp_link *link);

/* Whether the server that the message is for has `refusals: result`. */
bool mcp_policy_wants_results(const struct mcp_exchange *x);
/* Whether the JSON-RPC error that a server has sent with the HTTP @status becomes a result. */
bool mcp_policy_softens(const struct mcp_exchange *x, int status);

#endif /* NODE_ENDPOINTS_MCP_POLICY_H_ */

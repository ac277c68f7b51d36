/* Finds patterns of MCP tools that can match nothing, as far as the resources show. Servers are not
 * asked for their tools. Thread: raft. */
#ifndef NODE_ADMIN_ADVICE_ADVICE_TOOLS_H_
#define NODE_ADMIN_ADVICE_ADVICE_TOOLS_H_

#include "raft/state/fsm.h"

/* Whether @op may store such patterns. */
bool advice_tools_matter(const struct cmd_resource_op *op);
/* Calls @warn with a sentence for each fault of the resource that @op has stored in @f. */
void advice_tools_check(const struct fsm *f, const struct cmd_resource_op *op,
                        void (*warn)(void *arg, struct slice text), void *arg);

#endif /* NODE_ADMIN_ADVICE_ADVICE_TOOLS_H_ */

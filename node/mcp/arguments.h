/* Checks the arguments of a tool call against a rule. A value that the server might read
 * differently from the gateway is refused. Does no I/O. Thread: any. It is fuzzed. */
#ifndef NODE_MCP_ARGUMENTS_H_
#define NODE_MCP_ARGUMENTS_H_

#include "node/gov/view/view_mcp.h"
#include "node/mcp/message.h"

enum mcp_argument_fault {
    MCP_ARGUMENT_OK,
    MCP_ARGUMENT_MISSING,
    MCP_ARGUMENT_AMBIGUOUS, /* Another member has a name that a server may take for it. */
    MCP_ARGUMENT_MISTYPED,
    MCP_ARGUMENT_NOT_ALLOWED
};

/* @arguments may be NULL. Its numbers are raw, as mcp_message_parse() leaves them. */
enum mcp_argument_fault mcp_arguments_check(const struct spec_mcp_rule *rule,
                                            yyjson_mut_val *arguments);
/* Appends a sentence that tells a model what to send instead. It does not repeat the value. */
void mcp_arguments_explain(const struct spec_mcp_rule *rule, enum mcp_argument_fault fault,
                           struct buf *out);

#endif /* NODE_MCP_ARGUMENTS_H_ */

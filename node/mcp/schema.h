/* Whether the values that the gateway has changed in a call still fit the tool's inputSchema. It is
 * no validator: what the client sent is for the server to judge. Thread: any. */
#ifndef NODE_MCP_SCHEMA_H_
#define NODE_MCP_SCHEMA_H_

#include "node/mcp/message.h"

/* @was and @now are the arguments before and after the change, and have the same shape. Returns
 * false, and the name of an argument, if a changed value may not fit. A changed string is assumed
 * to break any `pattern` and any standard `format`. It is fuzzed. */
bool mcp_schema_fits(yyjson_mut_val *schema, yyjson_mut_val *was, yyjson_mut_val *now,
                     struct slice *ret_argument);

#endif /* NODE_MCP_SCHEMA_H_ */

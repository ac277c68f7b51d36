/* Tools: their joined names, who may use them, their prices, and their pinned definitions. Does no
 * I/O. */
#ifndef NODE_MCP_TOOLS_H_
#define NODE_MCP_TOOLS_H_

#include "node/gov/view/view_mcp.h"
#include "node/mcp/message.h"

#define MCP_ALIAS_BYTES_MAX 60 /* Some model APIs refuse longer names. */

/* Returns "SERVER__NAME". */
struct slice mcp_join(struct slice server, struct slice name, struct arena *a);
bool mcp_split(struct slice joined, struct slice *ret_server, struct slice *ret_name);
/* Returns the joined name of a tool. A long one is cut, and ends with a hash of the whole. */
struct slice mcp_tool_alias(struct slice server, struct slice tool, struct arena *a);
bool mcp_tool_name_ok(struct slice tool);
/* A joined resource is "mcp:SERVER:URI". Hosts know the page of an MCP App by its scheme, so
 * "ui://PAGE" becomes "ui://SERVER/PAGE". */
struct slice mcp_join_uri(struct slice server, struct slice uri, struct arena *a);
bool mcp_split_uri(struct slice joined, struct slice *ret_server, struct slice *ret_uri,
                   struct arena *a);

enum mcp_access {
    MCP_ACCESS_NONE,
    MCP_ACCESS_TOOLS, /* Some tools, or the one that was asked about. */
    MCP_ACCESS_ALL    /* The whole server, with its prompts and resources. */
};

/* What @patterns grant of @tool at @server. An empty @tool stands for any. An exclusion wins
 * wherever it stands, and one of some tools leaves the prompts and resources. */
enum mcp_access mcp_patterns_access(const struct spec_patterns *patterns, struct slice server,
                                    struct slice tool);
/* The same for a key. This is the only place where grants are combined. */
enum mcp_access mcp_key_access(const struct view *v, const struct view_key *k, struct slice server,
                               struct slice tool);

/* Whether a list has an exclusion; and whether any list that limits @k has. */
bool mcp_patterns_exclude(const struct spec_patterns *patterns);
bool mcp_key_excludes(const struct view *v, const struct view_key *k);

bool mcp_server_allows(const struct spec_mcp_server *s, struct slice tool);
int64_t mcp_tool_price(const struct spec_mcp_server *s, struct slice tool);

enum mcp_pin { MCP_PIN_UNPINNED, MCP_PIN_APPROVED, MCP_PIN_NEW, MCP_PIN_CHANGED };

/* Hashes what a model reads of a tool's definition. The order of members does not matter. */
void mcp_tool_digest(yyjson_mut_val *tool, char ret[MCP_DIGEST_CHARS + 1]);
enum mcp_pin mcp_tool_pin(const struct view_mcp_server *s, struct slice tool, const char *digest);
const char *mcp_pin_name(enum mcp_pin pin);

#endif /* NODE_MCP_TOOLS_H_ */

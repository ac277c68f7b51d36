/* Finds a view's guardrails by name, by team, or for a tool. Thread: any. */
#ifndef NODE_GOV_VIEW_VIEW_GUARDS_H_
#define NODE_GOV_VIEW_VIEW_GUARDS_H_

#include "node/gov/view/view.h"

struct guard_rules *view_guard_named(const struct view *v, struct slice name); /* Or NULL. */
/* Like view_guards_find(), for a call to an MCP server. f->asked is "mcp/SERVER__TOOL", or empty
 * for any tool. */
bool view_guards_of_tool(const struct view *v, const struct view_key *k, const struct view_facts *f,
                         struct guard_rules **ret, size_t max, size_t *ret_n);
/* Returns, in @a, the guardrails that withhold something and can match a request of @team, whatever
 * its key, user or model. */
struct guard_rules **view_guards_of_team(const struct view *v, struct slice team, struct arena *a,
                                         size_t *ret_n);

#endif /* NODE_GOV_VIEW_VIEW_GUARDS_H_ */

/* What this node knows about an MCP server apart from its definition: its circuit breaker, and its
 * last results. Views share it for as long as the server's URL stays the same. Thread: any. */
#ifndef NODE_GOV_VIEW_VIEW_MCP_HEALTH_H_
#define NODE_GOV_VIEW_VIEW_MCP_HEALTH_H_

#include "base/arena.h"

struct view_mcp_health;

struct view_mcp_health *view_mcp_health_new(void);
struct view_mcp_health *view_mcp_health_ref(struct view_mcp_health *h);
void view_mcp_health_unref(struct view_mcp_health *h);

/* The breaker is a health machine (node/gov/health/machine.h). It opens when the server makes a
 * request wait in vain, and closes when it responds. */
bool view_mcp_breaker_is_open(struct view_mcp_health *h);
/* This also ends the probe. Returns true if the state has changed. */
bool view_mcp_breaker_set(struct view_mcp_health *h, bool is_open, uint64_t now_us);
/* Returns true to one caller at a time, whose probe may take @timeout_us. */
bool view_mcp_breaker_probe(struct view_mcp_health *h, uint64_t now_us, uint64_t timeout_us);

/* Returns true if another text, or none, was remembered under @key. */
bool view_mcp_remember(struct view_mcp_health *h, struct slice key, struct slice text);
bool view_mcp_remembers(struct view_mcp_health *h, struct slice key);
/* Returns a copy, or an empty slice. */
struct slice view_mcp_recall(struct view_mcp_health *h, struct slice key, struct arena *a);

/* Counts the tool lists that were news, but arrived too late for the client that had asked. */
void view_mcp_add_late_list(struct view_mcp_health *h);
uint64_t view_mcp_late_lists(const struct view_mcp_health *h);

#endif /* NODE_GOV_VIEW_VIEW_MCP_HEALTH_H_ */

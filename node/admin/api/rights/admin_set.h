/* Keeps a team's admins from undoing what an admin has set on a key: its limits (key_limits.h), and
 * the budgets and rate limits that name it. Thread: Raft loop. */
#ifndef NODE_ADMIN_API_RIGHTS_ADMIN_SET_H_
#define NODE_ADMIN_API_RIGHTS_ADMIN_SET_H_

#include "node/admin/api/api_i.h"
#include "node/admin/api/rights/key_limits.h"

/* Checks c->change.ops, and notes in their specs who has set what. On false, the error response has
 * been sent. */
bool admin_set_change(struct call *c);
/* These two are for a call within a team. The first returns what an admin has set on a stored key.
 * The second returns whether @r is an admin's budget or rate limit for one key. */
struct key_limits admin_set_limits(struct call *c, const struct resource *key, struct arena *a);
bool admin_set_is_cap(struct call *c, const struct resource *r);
/* Whether @r is a key's imported budget that still only counts, and so restricts nothing. */
bool admin_set_is_counter(const struct resource *r);
/* Returns @spec with @name set to the JSON @value, or without @name if that is "". */
struct slice admin_set_member(struct call *c, struct slice spec, const char *name,
                              struct slice value);

#endif /* NODE_ADMIN_API_RIGHTS_ADMIN_SET_H_ */

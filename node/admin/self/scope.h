/* Restricts queries to a self-service caller's own requests. Pure. */
#ifndef NODE_ADMIN_SELF_SCOPE_H_
#define NODE_ADMIN_SELF_SCOPE_H_

#include "node/admin/self/caller.h"
#include "node/telemetry/model/statement.h"

#define SELF_SCOPE_TERMS 3
/* Gives the fields and values that all of the caller's own requests have, and returns how many. */
size_t self_scope_terms(const struct self_caller *who, struct spec_kv ret[SELF_SCOPE_TERMS]);
/* Replaces the query in @json with one that matches only those, and reads `requests` by default.
 * Returns Q_EINVAL if it is not a JSON object. */
int self_scope_apply(const struct self_caller *who, struct buf *json, struct errmsg *err);
/* Returns whether @s reads nothing but the requests that it matches. Traces, sessions and scores
 * can hold what others have recorded. */
bool self_scope_allows(const struct statement *s);

#endif /* NODE_ADMIN_SELF_SCOPE_H_ */

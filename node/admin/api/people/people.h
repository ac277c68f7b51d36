/* The admin API's part in offboarding (raft/state/people/offboard.h), and who is behind a
 * credential. */
#ifndef NODE_ADMIN_API_PEOPLE_PEOPLE_H_
#define NODE_ADMIN_API_PEOPLE_PEOPLE_H_

#include "node/admin/api/api_i.h"
#include "raft/state/people/provenance.h"

/* Raft loop. The first goes before a command that may delete users' logins at MCP servers. The
 * second must follow it in any case, before the response, and revokes those that have gone. */
void people_watch_logins(struct call *c);
void people_revoke_logins(struct call *c);

/* Raft loop. Responds with what the audit entry @no has ended of c->wanted, and what stays valid.
 * With 0, c->wanted is an admin token that has been deleted. */
void people_report(struct call *c, uint64_t no);

/* Writes `created_by`, which is null if @who is "". */
void people_write_creator(struct slice who, struct jsonw *w);

#endif /* NODE_ADMIN_API_PEOPLE_PEOPLE_H_ */

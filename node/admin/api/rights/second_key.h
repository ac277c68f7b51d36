/* Where a team buys credit, its admins cannot use a second key to escape the prepaid budget, or
 * what an admin has set on the first. Thread: Raft loop. */
#ifndef NODE_ADMIN_API_RIGHTS_SECOND_KEY_H_
#define NODE_ADMIN_API_RIGHTS_SECOND_KEY_H_

#include "node/admin/api/api_i.h"
#include "node/admin/api/rights/key_limits.h"
#include "node/resources/prepaid.h"

struct second_key_source;
/* What has been found out for one change within a team. Only `call` is set at first. */
struct second_key {
    struct call *call;
    struct prepaid_team credit;
    bool has_credit, pays, has_sources;
    struct second_key_source *sources;
};

/* Whether later keys could be free of an admin's limits once the key @id is gone. */
bool second_key_binds_others(struct second_key *s, struct slice id);

/* On false, each of these has sent the error response. */

/* Adds to the new key @op the limits that it inherits, and returns in @ret those that bind it. */
bool second_key_create(struct second_key *s, struct cmd_resource_op *op, struct key_limits *ret);
/* A key that pays cannot get a user or pins with which it does not. */
bool second_key_may_rebind(struct second_key *s, const struct cmd_resource_op *op,
                           const struct resource *old);
/* A key that binds others cannot be deleted. */
bool second_key_may_delete(struct second_key *s, struct slice id);

#endif /* NODE_ADMIN_API_RIGHTS_SECOND_KEY_H_ */

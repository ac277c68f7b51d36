/* The calls about changes of prices. */
#ifndef NODE_ADMIN_API_BILLING_PRICE_CHANGES_H_
#define NODE_ADMIN_API_BILLING_PRICE_CHANGES_H_

#include "node/admin/api/api_i.h"

/* Raft loop. Adds the effect of a preview to the open object in c->out, or the held changes if
 * c->change.after is NULL. Then it responds, and frees both states. */
void price_changes_finish(struct call *c);

#endif /* NODE_ADMIN_API_BILLING_PRICE_CHANGES_H_ */

/* The calls about changes of prices. */
#ifndef NODE_ADMIN_API_BILLING_PRICE_CHANGES_H_
#define NODE_ADMIN_API_BILLING_PRICE_CHANGES_H_

#include "node/admin/api/api_i.h"

/* Raft loop. Adds the effect of the state @after to the open object in c->out, or the held changes
 * if that is NULL. Then it responds, and frees @after. */
void price_changes_finish(struct call *c, struct fsm *after);

#endif /* NODE_ADMIN_API_BILLING_PRICE_CHANGES_H_ */

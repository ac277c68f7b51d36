/* Teams' quotas in the admin API. */
#ifndef NODE_ADMIN_API_QUOTAS_H_
#define NODE_ADMIN_API_QUOTAS_H_

#include "node/admin/api/api_i.h"

/* Raft loop: writes the member `quotas`, with the limits of @team and its use of them. */
void quotas_write(struct call *c, struct jsonw *w, struct slice team);

#endif /* NODE_ADMIN_API_QUOTAS_H_ */

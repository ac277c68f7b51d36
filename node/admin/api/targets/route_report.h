/* The member `quality` of GET routes/NAME/explain. Thread: raft. */
#ifndef NODE_ADMIN_API_TARGETS_ROUTE_REPORT_H_
#define NODE_ADMIN_API_TARGETS_ROUTE_REPORT_H_

#include "node/admin/api/api_i.h"

/* Returns whether @r has that strategy, and counts the scores of @team. */
bool route_report_follows(const struct view_route *r, struct slice team);
/* Adds it to the object in c->out, and answers the call. @r is a route of @v with that strategy. */
void route_report_answer(struct call *c, const struct view *v, const struct view_route *r);

#endif /* NODE_ADMIN_API_TARGETS_ROUTE_REPORT_H_ */

/* Refuses a write that would store a secret in place of a name (base/text/mask.h). What is stored
 * already stays editable. What only has the form of a secret waits for a correction. On true, the
 * error response has been sent. */
#ifndef NODE_ADMIN_API_RIGHTS_MISPLACED_H_
#define NODE_ADMIN_API_RIGHTS_MISPLACED_H_

#include "node/admin/api/api_i.h"

/* Worker. Checks the name in the body of a call that is not about resources. */
bool misplaced_refuse_call(struct call *c, const struct api_row *row);
/* Raft loop, or a plan. Checks c->change.ops. */
bool misplaced_refuse_change(struct call *c);

#endif /* NODE_ADMIN_API_RIGHTS_MISPLACED_H_ */

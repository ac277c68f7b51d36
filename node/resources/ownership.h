/* The owner of a resource, in its field managed_by. Pure. */
#ifndef NODE_RESOURCES_OWNERSHIP_H_
#define NODE_RESOURCES_OWNERSHIP_H_

#include "base/arena.h"
#include "raft/state/fsm.h"

/* Adds the stored owner to a write that does not mention one. Otherwise one change by hand or by an
 * application would hide the resource from `apply --prune`. */
void ownership_keep(struct arena *a, const struct fsm *f, struct cmd_resource_op *op);

#endif /* NODE_RESOURCES_OWNERSHIP_H_ */

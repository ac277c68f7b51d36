/* Versions of prompts, wherever they are written. Thread: raft. */
#ifndef NODE_ENDPOINTS_CHANGE_PROMPTS_H_
#define NODE_ENDPOINTS_CHANGE_PROMPTS_H_

#include "base/arena.h"
#include "base/json.h"
#include "raft/state/fsm.h"

/* Counts the versions of a prompt, and keeps the older ones in its spec. @old: NULL none. */
int prompts_keep(struct arena *a, struct cmd_resource_op *op, const struct resource *old,
                 struct errmsg *err);
/* The number that the text of @now gets; @old: the spec that is stored, or NULL. */
uint64_t prompts_number(yyjson_val *now, yyjson_val *old);

#endif /* NODE_ENDPOINTS_CHANGE_PROMPTS_H_ */

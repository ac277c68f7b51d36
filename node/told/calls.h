/* Every call of calls.def. */
#ifndef NODE_TOLD_CALLS_H_
#define NODE_TOLD_CALLS_H_

#include "node/told/told.h"

#define X(method, path, run, needs) enum step_next run(struct told *t);
#include "node/told/calls.def"
#undef X

#endif /* NODE_TOLD_CALLS_H_ */

/* Every call of calls.def. */
#ifndef NODE_ENDPOINTS_OBSERVABILITY_CALLS_H_
#define NODE_ENDPOINTS_OBSERVABILITY_CALLS_H_

#include "node/endpoints/observability/told.h"

#define X(method, path, run, needs) enum step_next run(struct told *t);
#include "node/endpoints/observability/calls.def"
#undef X

#endif /* NODE_ENDPOINTS_OBSERVABILITY_CALLS_H_ */

/* The request fields that a route's target sets. They are written into the provider's request, so
 * the bound, the budget's field classes and the price see them like the client's own.
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_PREPARE_PARAMETERS_H_
#define NODE_PIPELINE_ATTEMPT_PREPARE_PARAMETERS_H_

#include "base/body/body.h"
#include "node/pipeline/request/step.h"

extern const struct attempt_step attempt_parameters_step;

/* Whether the target sets the field at @path, or the object that holds it. */
bool attempt_sets_parameter(const struct attempt *a, const char *path);

#endif /* NODE_PIPELINE_ATTEMPT_PREPARE_PARAMETERS_H_ */

/* Builds the pipeline from an endpoint table and a filter table. pipeline.c shows the order of all
 * steps and phases. */
#ifndef NODE_PIPELINE_PIPELINE_H_
#define NODE_PIPELINE_PIPELINE_H_

#include "node/pipeline/request/worker.h"

/* Both tables must outlive @p. @endpoints ends with a row without a handler, and @filters with
 * NULL. */
void pipeline_init(struct pipeline *p, const struct endpoint *endpoints,
                   const struct filter *const *filters);

#endif /* NODE_PIPELINE_PIPELINE_H_ */

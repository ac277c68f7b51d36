/* Finds a dataset item by its id alone, as Langfuse's API names it. Thread: worker. */
#ifndef NODE_ENDPOINTS_OBSERVABILITY_LANGFUSE_LANGFUSE_DATA_H_
#define NODE_ENDPOINTS_OBSERVABILITY_LANGFUSE_LANGFUSE_DATA_H_

#include "node/endpoints/observability/data.h"

/* @then calls langfuse_item_found(). */
enum step_result langfuse_item_find(struct sdk_request *t, struct slice id, sdk_fn then);
/* Returns NULL after req_fail(). */
const struct row *langfuse_item_found(struct sdk_request *t);
struct slice langfuse_run_id(struct sdk_request *t, struct slice team, struct slice set,
                             struct slice name);

#endif /* NODE_ENDPOINTS_OBSERVABILITY_LANGFUSE_LANGFUSE_DATA_H_ */

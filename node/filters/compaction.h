/* Compaction of Responses API conversations: POST /v1/responses/compact, or a request whose input
 * has a `compaction_trigger`. Thread: worker. */
#ifndef NODE_FILTERS_COMPACTION_H_
#define NODE_FILTERS_COMPACTION_H_

#include "node/pipeline/attempt/attempt.h"

#define COMPACTION_OPERATION "responses/compact" /* The endpoint's call_api.operation. */

/* A prepare() operation for both endpoints. If the request asks for compaction and the target has
 * none, the model is asked for a summary instead. */
enum step_result compaction_prepare(struct attempt *a);

#endif /* NODE_FILTERS_COMPACTION_H_ */

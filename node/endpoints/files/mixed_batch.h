/* A batch is admitted under one model's name, but its requests may name others. Thread: worker. */
#ifndef NODE_ENDPOINTS_FILES_MIXED_BATCH_H_
#define NODE_ENDPOINTS_FILES_MIXED_BATCH_H_

#include <stdbool.h>

struct call;
struct spec_object;

/* Returns false, with the error set, if a guardrail of another model refuses the batch of @input.
 * The remaining rules of those models show it in their coverage. */
bool mixed_batch_admit(struct call *call, const struct spec_object *input);

#endif /* NODE_ENDPOINTS_FILES_MIXED_BATCH_H_ */

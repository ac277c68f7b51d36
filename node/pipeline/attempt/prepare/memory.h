/* Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_PREPARE_MEMORY_H_
#define NODE_PIPELINE_ATTEMPT_PREPARE_MEMORY_H_

#include "node/pipeline/request/step.h"

/* Counts the translated body against limits.bodies, and refuses the attempt if there is no room. */
extern const struct attempt_step attempt_memory_step;

/* translation.c: returns what the translation holds outside the attempt's arena and its body. */
size_t attempt_translation_bytes(const struct attempt *a);
/* The attempt has freed its bodies, so only what the translator has parsed still counts. */
void attempt_memory_forget(struct attempt *a);

#endif /* NODE_PIPELINE_ATTEMPT_PREPARE_MEMORY_H_ */

/* The row of an attempt whose client has left before the provider responded. It waits until the
 * attempt ends, so that it shows what the provider did. Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_UPSTREAM_LATE_OUTCOME_H_
#define NODE_PIPELINE_ATTEMPT_UPSTREAM_LATE_OUTCOME_H_

#include "node/pipeline/attempt/attempt.h"

/* Calls attempt_record_call() for an attempt that is letting go of its request. It sets
 * a->upstream.late if the outcome is open. */
void late_outcome_begin(struct attempt *a);
/* These two need a->upstream.late. */
void late_outcome_set_error(struct attempt *a, const char *code, const char *reason);
void late_outcome_end(struct attempt *a);

#endif /* NODE_PIPELINE_ATTEMPT_UPSTREAM_LATE_OUTCOME_H_ */

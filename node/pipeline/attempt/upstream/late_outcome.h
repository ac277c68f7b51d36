/* The row of an attempt whose client has left before the provider responded. It waits until the
 * attempt ends, so that it shows what the provider did. Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_UPSTREAM_LATE_OUTCOME_H_
#define NODE_PIPELINE_ATTEMPT_UPSTREAM_LATE_OUTCOME_H_

#include "node/pipeline/attempt/attempt.h"

/* The call of @r is canceled while @a, which may be NULL, is in flight. If the client has left
 * without a response and a provider is known to be failing, this records a failure. */
void late_outcome_on_cancel(struct req *r, const struct attempt *a);
/* The latest attempt of @r will not be sent, so the record must not name its provider. */
void late_outcome_on_unsent(struct req *r);

/* Calls attempt_record_call() for an attempt that is letting go of its request. It sets
 * a->upstream.late if the outcome is open. */
void late_outcome_begin(struct attempt *a);
/* These two need a->upstream.late. */
void late_outcome_set_error(struct attempt *a, const char *code, const char *reason);
/* The attempt has its request again, and will be recorded as usual. */
void late_outcome_cancel(struct attempt *a);
void late_outcome_end(struct attempt *a);

#endif /* NODE_PIPELINE_ATTEMPT_UPSTREAM_LATE_OUTCOME_H_ */

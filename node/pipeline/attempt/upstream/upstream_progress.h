/* Watches whether an attempt gets output, as input for node/gov/health/silence.h. Headers,
 * keep-alives and errors are no output, because a proxy in front of a dead model sends them too.
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_UPSTREAM_UPSTREAM_PROGRESS_H_
#define NODE_PIPELINE_ATTEMPT_UPSTREAM_UPSTREAM_PROGRESS_H_

#include "node/pipeline/attempt/attempt.h"

/* The request is about to be sent. This also starts the probes that are due for its targets. */
void upstream_progress_begin(struct attempt *a);
void upstream_progress_on_output(struct attempt *a);
/* Whether the attempt has been waiting since an outage that is over. */
bool upstream_progress_is_stale(const struct attempt *a);
void upstream_progress_end(struct attempt *a);

#endif /* NODE_PIPELINE_ATTEMPT_UPSTREAM_UPSTREAM_PROGRESS_H_ */

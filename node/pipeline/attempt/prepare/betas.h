/* Fits the headers that select beta features and the API's version to the attempt's target, and
 * reports what it drops.
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_PREPARE_BETAS_H_
#define NODE_PIPELINE_ATTEMPT_PREPARE_BETAS_H_

#include "node/pipeline/attempt/attempt.h"

/* Decides which flags and version the target gets. Call it before the request is translated. */
void attempt_betas_choose(struct attempt *a, const struct model_profile *profile);
/* Returns the version of the Messages API that the target gets, or "" for the first. */
struct slice attempt_later_version(const struct attempt *a);
/* Returns the flags that belong in the body, separated by commas. */
struct slice attempt_betas_in_body(const struct attempt *a);
/* The next two are for an attempt whose translation.betas is set. */

/* Removes the fields of the dropped flags from a Messages request. It may replace the body. */
enum step_result attempt_betas_fit_body(struct attempt *a);
void attempt_betas_headers(const struct attempt *a, struct headers *h);

#endif /* NODE_PIPELINE_ATTEMPT_PREPARE_BETAS_H_ */

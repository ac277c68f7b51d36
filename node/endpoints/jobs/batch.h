/* The input file of a batch (JSON Lines, a request each), counted as it is uploaded. The counts
 * need no price, so that the bound is worked out by the prices of the day on which a batch starts.
 * Pure; fuzzed. */
#ifndef NODE_ENDPOINTS_JOBS_BATCH_H_
#define NODE_ENDPOINTS_JOBS_BATCH_H_

#include "base/arena.h"
#include "node/gov/permit/permit_hold.h"
#include "raft/state/spec.h"

#define BATCH_REQUESTS_MAX 100000 /* Azure's limit; OpenAI takes half as many. */

/* Fills model and work of @ret, with texts in @a. work.unbounded names the first line whose cost
 * has no bound. */
void batch_read(struct slice file, struct arena *a, struct spec_object *ret);
/* The most that it can use with the model @m (NULL: unknown). Gives NULL, or why there is none. */
const char *batch_bound(const struct spec_work *w, const struct spec_model *m, struct bound *ret);

#endif /* NODE_ENDPOINTS_JOBS_BATCH_H_ */

/* What the files that compute an attempt's bound share. Others use reservation.h.
 *
 * A function that returns false has called attempt_error(). Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_BOUND_H_
#define NODE_PIPELINE_ATTEMPT_BOUND_H_

#include "node/llm/fields/tools.h"
#include "node/pipeline/attempt/attempt.h"

/* --- bound.c --- */

/* Bounds the hidden reasoning that the output limit does not cover. */
bool bound_reasoning(struct attempt *a);
/* Refuses the target, so that the next one is tried. */
bool bound_refuse(struct attempt *a, const char *why);
/* Refuses a part of the request that the client could leave out. */
bool bound_refuse_part(struct attempt *a, const char *what);

/* --- bound_terms.c --- */

/* Returns the most expensive terms under which the model @m may serve the request. */
struct price_terms bound_terms(const struct attempt *a, const struct spec_model *m);
bool bound_set_terms(struct attempt *a);

/* --- bound_tools.c --- */

/* Reads the request's tools into @tools, and bounds those that the provider runs. */
bool bound_hosted(struct attempt *a, struct chat_tools *tools);
bool bound_further_runs(struct attempt *a);

#endif /* NODE_PIPELINE_ATTEMPT_BOUND_H_ */

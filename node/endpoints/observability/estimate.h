/* Prices the calls that applications report, by the cluster's `model` resources and price lists.
 * The result is shown beside the call and never charged. Thread: any. */
#ifndef NODE_ENDPOINTS_OBSERVABILITY_ESTIMATE_H_
#define NODE_ENDPOINTS_OBSERVABILITY_ESTIMATE_H_

#include "node/gov/view/view.h"
#include "node/telemetry/formats/span.h"

struct estimator;
/* @view must outlive the batch. The estimator is in @a. */
struct estimator *estimator_new(const struct view *view, struct arena *a);
/* A spans.price() whose argument is an estimator. */
bool estimate_call(void *estimator, const struct row *r, const struct span_details *d,
                   struct span_price *ret);

#endif /* NODE_ENDPOINTS_OBSERVABILITY_ESTIMATE_H_ */

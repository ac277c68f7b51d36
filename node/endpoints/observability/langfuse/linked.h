/* The items that were posted to `dataset-run-items` and only link to a trace, in the form of the
 * root spans that newer SDKs send. They are part of the lists of experiments. Thread: worker. */
#ifndef NODE_ENDPOINTS_OBSERVABILITY_LANGFUSE_LINKED_H_
#define NODE_ENDPOINTS_OBSERVABILITY_LANGFUSE_LINKED_H_

#include "node/endpoints/observability/langfuse/list.h"

struct linked_item {
    struct slice run, trace, span, dataset, meta;
    uint64_t at_us;
};
struct linked {            /* It is the first member of the list's `more`. */
    struct linked_item *v; /* The last to be posted comes first. */
    size_t n;
    struct slice filter; /* The query of the parameters, or "" if they are invalid. */
    sdk_fn then;
};

/* Finds those that match the list's parameters, and that no span reports too. Ends l->q. */
enum step_result linked_find(struct sdk_request *t, sdk_fn then);
struct row linked_row(const struct linked_item *item);

#endif /* NODE_ENDPOINTS_OBSERVABILITY_LANGFUSE_LINKED_H_ */

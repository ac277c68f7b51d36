/* Replaces a model name that the cluster does not serve with the one that it stands for: a route's
 * alias, or another gateway's spelling. Every later step sees only the result, so no rule can be
 * bypassed with another name. Thread: worker. */
#ifndef NODE_FILTERS_MODEL_NAMES_H_
#define NODE_FILTERS_MODEL_NAMES_H_

#include "node/pipeline/call/call.h"
#include "node/policy/compat/compat.h"

/* Returns whether @name stands for another, and only then sets @ret. A suffix such as ":floor" sets
 * @sort. This does not authorize the name. */
bool model_names_find(struct req *r, struct slice name, struct call_name *ret,
                      enum compat_sort *sort);
/* Does so for the call's own model. */
void model_names_rewrite(struct req *r);

#endif /* NODE_FILTERS_MODEL_NAMES_H_ */

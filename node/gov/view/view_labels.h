/* Compares `require_targets` with the labels of a provider. Thread: any. */
#ifndef NODE_GOV_VIEW_VIEW_LABELS_H_
#define NODE_GOV_VIEW_VIEW_LABELS_H_

#include "node/gov/view/view.h"

/* Returns the labels @so_far and those that @k and its team require. NULL stands for none. */
const struct spec_labels *view_labels_add(const struct view *v, const struct view_key *k,
                                          const struct spec_labels *so_far, struct arena *a);
/* Returns the first of @required that @p lacks, or "". @t is its target in a route, or NULL. */
struct slice view_labels_lacking(const struct spec_labels *required, const struct spec_provider *p,
                                 const struct spec_target *t);

#endif /* NODE_GOV_VIEW_VIEW_LABELS_H_ */

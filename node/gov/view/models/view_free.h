/* Finds out whether a request may be free of charge, before it is routed. Thread: any. */
#ifndef NODE_GOV_VIEW_FREE_H_
#define NODE_GOV_VIEW_FREE_H_

#include "base/arena.h"
#include "node/gov/view/view.h"

/* Whether the model that @f asks for leads to one whose tokens cost this caller nothing. It is
 * false while the cluster cannot yet serve a customer without credit. */
bool view_free_model(const struct view *v, const struct view_key *k, const struct view_facts *f,
                     int64_t now_ms, struct arena *a);

#endif /* NODE_GOV_VIEW_FREE_H_ */

/* Finds entries in the `models` of a key or a team that allow no call. Thread: raft. */
#ifndef NODE_ADMIN_ADVICE_ADVICE_GRANTS_H_
#define NODE_ADMIN_ADVICE_ADVICE_GRANTS_H_

#include "node/gov/view/models/view_names.h"

/* Returns what is wrong with @entry, as the rest of a sentence about it, or NULL. @v is from
 * view_build_names(). @team is the list of the key's team, or NULL. */
const char *advice_grants_fault(const struct fsm *f, const struct view *v, struct slice entry,
                                const struct spec_patterns *team, struct arena *a);

#endif /* NODE_ADMIN_ADVICE_ADVICE_GRANTS_H_ */

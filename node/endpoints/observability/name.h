/* Names of resources for what clients call as they like. */
#ifndef NODE_ENDPOINTS_OBSERVABILITY_NAME_H_
#define NODE_ENDPOINTS_OBSERVABILITY_NAME_H_

#include "base/arena.h"

/* "q-a-3fa9c1d27b60" of "q a": the same for one team and title, and another for another team.
 * At most @slug_max characters of the title stay readable. */
struct slice told_name_apart(struct arena *a, struct slice team, struct slice title,
                             size_t slug_max);

#endif /* NODE_ENDPOINTS_OBSERVABILITY_NAME_H_ */

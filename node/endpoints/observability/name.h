/* Derives valid resource names from the free-form titles that SDKs use. */
#ifndef NODE_ENDPOINTS_OBSERVABILITY_NAME_H_
#define NODE_ENDPOINTS_OBSERVABILITY_NAME_H_

#include "base/arena.h"

/* Returns a name such as "q-a-3fa9c1d27b60" for the title "q a". It is stable for one team and
 * title, and differs between teams. At most @slug_max characters of the title stay readable. */
struct slice name_for_team(struct arena *a, struct slice team, struct slice title, size_t slug_max);

#endif /* NODE_ENDPOINTS_OBSERVABILITY_NAME_H_ */

/* Earlier versions recorded a provider's list of files, batches or videos as it came, with the
 * objects of all teams. Such output is hidden whenever a row is read, wherever it comes from. The
 * store and the archive also remove it from their disks. */
#ifndef NODE_TELEMETRY_STORE_FOREIGN_LISTS_H_
#define NODE_TELEMETRY_STORE_FOREIGN_LISTS_H_

#include "node/telemetry/store/row.h"

#define FOREIGN_LISTS_MODELS 3
/* The `model_asked` of such rows. */
extern const struct slice foreign_lists_models[FOREIGN_LISTS_MODELS];

/* Whether @r is of such a request. Its output may still be a single object. */
bool foreign_lists_may_be_in(const struct row *r);
/* Empties the output of @r and its preview if they are such a list. A reference to shared output
 * stays. */
void foreign_lists_hide(struct row *r);

#endif /* NODE_TELEMETRY_STORE_FOREIGN_LISTS_H_ */

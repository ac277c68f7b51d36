/* The part of an import's report that needs the command line or the cluster. */
#ifndef CLIENT_IMPORT_DIFFERENCES_H_
#define CLIENT_IMPORT_DIFFERENCES_H_

#include "client/import/carry.h"

/* Prints an --accept flag for each difference that has none yet. Returns how many of them stop the
 * import. */
size_t differences_review(struct carry *c, const struct litellm_source *from);
/* The `lacks` of a struct litellm_source. It changes nothing in the cluster. */
void differences_lacks(void *carry, struct litellm_trial *trials, size_t n);

#endif /* CLIENT_IMPORT_DIFFERENCES_H_ */

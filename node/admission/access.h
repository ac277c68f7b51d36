/* What a key requires of its callers. Pure. */
#ifndef NODE_ADMISSION_ACCESS_H_
#define NODE_ADMISSION_ACCESS_H_

#include "node/gov/view/view.h"

/* Returns the first tag with this @key, or NULL. */
const struct spec_kv *access_find_tag(const struct spec_kv *tags, size_t n, struct slice key);
/* Returns what @k requires and @f lacks, as the subject of a sentence; or NULL. */
const char *access_missing(const struct spec_key *k, const struct view_facts *f, struct arena *a);
/* The node's own requests, such as an evaluator's, have no address and are allowed. */
bool access_allows_address(const struct spec_key *k, struct slice address);

#endif /* NODE_ADMISSION_ACCESS_H_ */

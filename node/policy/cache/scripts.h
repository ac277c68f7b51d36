/* An embedding model that lacks a script puts all texts in it close together, so their similarity
 * says nothing. This finds the scripts in which two questions differ, and has for each a pair of
 * unrelated sentences that shows whether a model reads it. Does no I/O. */
#ifndef NODE_POLICY_CACHE_SCRIPTS_H_
#define NODE_POLICY_CACHE_SCRIPTS_H_

#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"

/* A set has a bit for each script. No pair exists for emoji, symbols and rarer scripts. */
#define SCRIPTS_UNTESTABLE (1u << 31)

/* Returns the scripts beyond ASCII of the words that only one of the UTF-8 texts has. */
uint32_t scripts_that_differ(struct slice a, struct slice b);
/* Returns the two sentences of pair @i for the set @scripts, or NULL after the last. Pair 0 is
 * English, and shows how far apart the model puts unrelated texts that it does read. */
const char *const *scripts_pair(uint32_t scripts, size_t i);

#endif /* NODE_POLICY_CACHE_SCRIPTS_H_ */

/* Guards the semantic cache against false hits. Embeddings capture the topic of a question, but
 * barely reflect a different number, name, date, unit, negation or word order, so this compares the
 * words. The word lists are English; in other languages only numbers, names and symbols are
 * compared. Does no I/O. */
#ifndef NODE_POLICY_CACHE_EQUIVALENCE_H_
#define NODE_POLICY_CACHE_EQUIVALENCE_H_

#include <stdbool.h>

#include "base/slice.h"

#define QUESTION_BYTES_MAX 1000 /* Longer questions hold too many facts to compare. */

/* Returns false if the questions differ in a way that would change the response. */
bool equivalence_possible(struct slice a, struct slice b);

#endif /* NODE_POLICY_CACHE_EQUIVALENCE_H_ */

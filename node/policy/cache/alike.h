/* May two questions have one answer? An embedding tells what they are about, and hardly whether a
 * number, a name, a date, a unit, a "not" or an order differs: that is looked for here, in words.
 * English; of other languages numbers, names and signs. Pure. */
#ifndef NODE_POLICY_CACHE_ALIKE_H_
#define NODE_POLICY_CACHE_ALIKE_H_

#include <stdbool.h>

#include "base/slice.h"

#define ALIKE_BYTES_MAX 1000 /* Longer questions are full of facts. */

/* False: something differs that changes the answer. */
bool alike_may(struct slice a, struct slice b);

#endif /* NODE_POLICY_CACHE_ALIKE_H_ */

/* The properties of quotes, for the property test and the fuzzer. */
#ifndef TESTS_UNIT_NODE_PIPELINE_QUOTE_KIT_H_
#define TESTS_UNIT_NODE_PIPELINE_QUOTE_KIT_H_

#include "base/slice.h"

#define QUOTE_KIT_BYTES 2304 /* No case needs more. */

/* Draws prices, a request and a response within its limits from @bytes, and asserts that the cost
 * does not exceed the quote. Returns whether the cost came to more than half of it. */
bool quote_kit_check(struct slice bytes);

#endif /* TESTS_UNIT_NODE_PIPELINE_QUOTE_KIT_H_ */

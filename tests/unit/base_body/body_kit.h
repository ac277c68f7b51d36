/* Compares the body API with yyjson. */
#ifndef TESTS_UNIT_BASE_BODY_BODY_KIT_H_
#define TESTS_UNIT_BASE_BODY_BODY_KIT_H_

#include "base/slice.h"

/* Reads @text in one piece, in chunks of @chunk_bytes, and scanned. Returns whether it is valid
 * JSON; of other text it checks only that reading is safe. */
bool body_kit_check(struct slice text, size_t chunk_bytes);

#endif /* TESTS_UNIT_BASE_BODY_BODY_KIT_H_ */

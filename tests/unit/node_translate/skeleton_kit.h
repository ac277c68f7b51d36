/* Compares what is read from a request's abridged views with what the whole request gives. */
#ifndef TESTS_UNIT_NODE_TRANSLATE_SKELETON_KIT_H_
#define TESTS_UNIT_NODE_TRANSLATE_SKELETON_KIT_H_

#include "node/llm/dialect/dialect.h"

/* @body arrives in chunks of @chunk_bytes. Asserts that there is no difference, and returns the
 * size of the skeleton, or 0 if @body is not a strict JSON object. */
size_t skeleton_kit_check(enum dialect d, struct slice body, size_t chunk_bytes);

#endif /* TESTS_UNIT_NODE_TRANSLATE_SKELETON_KIT_H_ */

/* The feature level that a guardrail's JSON Schema needs. Nodes below level 7 know only a part of
 * JSON Schema, and reject every request under a guardrail that uses more. */
#ifndef BASE_SPEC_SCHEMA_LEVEL_H_
#define BASE_SPEC_SCHEMA_LEVEL_H_

#include "base/json.h"

/* @schema must have been parsed with raw numbers and a depth limit. */
int schema_level(yyjson_val *schema);

#endif /* BASE_SPEC_SCHEMA_LEVEL_H_ */

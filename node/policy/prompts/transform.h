/* Applies a route's transform to a request body: it sets, defaults and drops members, and adds
 * messages. The client's other values are kept byte for byte. Does no I/O; fuzzed. */
#ifndef NODE_POLICY_PROMPTS_TRANSFORM_H_
#define NODE_POLICY_PROMPTS_TRANSFORM_H_

#include "base/buf.h"
#include "base/spec/routing/transform.h"
#include "node/llm/dialect/dialect.h"

/* @body must be a valid JSON object in dialect @d. @bare means that the request has no messages, as
 * in legacy completions. */
void transform_body(const struct spec_transform *t, enum dialect d, bool bare, struct slice body,
                    struct buf *out);

#endif /* NODE_POLICY_PROMPTS_TRANSFORM_H_ */

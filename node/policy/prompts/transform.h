/* What a route changes in a request. Values of the client's stay byte for byte; only members and
 * messages are put between them. Pure; fuzzed. */
#ifndef NODE_POLICY_PROMPTS_TRANSFORM_H_
#define NODE_POLICY_PROMPTS_TRANSFORM_H_

#include "base/buf.h"
#include "base/spec/transform.h"
#include "node/llm/dialect/dialect.h"

/* @body is a good JSON object in the dialect @d. @bare: it has no messages (older completions). */
void transform_body(const struct spec_transform *t, enum dialect d, bool bare, struct slice body,
                    struct buf *out);

#endif /* NODE_POLICY_PROMPTS_TRANSFORM_H_ */

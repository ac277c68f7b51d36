/* JSON Schema for what models answer: the words that providers take in `response_format`. A schema
 * with others is refused when it is written, as they would not be held. */
#ifndef NODE_POLICY_GUARDRAILS_SCHEMA_H_
#define NODE_POLICY_GUARDRAILS_SCHEMA_H_

#include "base/err.h"
#include "base/json.h"

struct schema;
/* Q_EINVAL: @err says which word, and where: "properties: age: minimum: expected a number". */
int schema_new(struct slice text, struct schema **ret, struct errmsg *err);
/* The same for one that is being written, of which more is asked: no `$ref` leads in a circle. */
int schema_try(struct slice text, struct errmsg *err);
void schema_free(struct schema *s); /* NULL is fine. */
/* Is @text JSON that it allows? One that takes too long to know is not. Thread: any. */
bool schema_allows(const struct schema *s, struct slice text);

#endif /* NODE_POLICY_GUARDRAILS_SCHEMA_H_ */

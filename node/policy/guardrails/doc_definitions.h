/* Finds the texts of a request's tool definitions and response schema, in every dialect, and tells
 * which of them can change without breaking a tool or a schema. Does no I/O. */
#ifndef NODE_POLICY_GUARDRAILS_DOC_DEFINITIONS_H_
#define NODE_POLICY_GUARDRAILS_DOC_DEFINITIONS_H_

#include "base/json.h"

enum definition_text {
    DEFINITION_NOTE,  /* A description or an example. It alone may be rewritten. */
    DEFINITION_VALUE, /* Any other string, such as a pattern or one of an enum's values. */
    DEFINITION_NAME,  /* The name of a tool or a schema. */
    DEFINITION_MEMBER /* A member's name, or a number. */
};

/* Returns false to end the walk. */
typedef bool (*definition_cb)(void *arg, yyjson_val *v, enum definition_text kind);

/* Whether the member @key of a request, whose own object is the member @outer, holds definitions.
 * @outer is empty at the top level. */
bool doc_definitions_at(struct slice outer, struct slice key, yyjson_val *value);
/* Visits the texts of such a member in order. Returns false if @cb does, or if @value is too
 * deep. */
bool doc_definitions_walk(struct slice key, yyjson_val *value, definition_cb cb, void *arg);

#endif /* NODE_POLICY_GUARDRAILS_DOC_DEFINITIONS_H_ */

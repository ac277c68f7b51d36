/* Whether an answer, in any dialect, has ended without anything in it: no text of it is then there
 * to be held against a schema. Pure. */
#ifndef NODE_POLICY_GUARDRAILS_SILENCE_H_
#define NODE_POLICY_GUARDRAILS_SILENCE_H_

#include "base/json.h"

struct silence {
    bool broken; /* It has said something, called a tool or declined. */
    bool over;   /* By itself or for its length; errors and filters tell their own cause. */
};

/* @o: each object of the answer or of its events. */
void silence_hear(struct silence *s, yyjson_val *o);

#endif /* NODE_POLICY_GUARDRAILS_SILENCE_H_ */

/* JSON values that are the same: 1 is 1.0, and members have no order. Pure. */
#ifndef NODE_POLICY_GUARDRAILS_SAME_H_
#define NODE_POLICY_GUARDRAILS_SAME_H_

#include <stdbool.h>

#include "base/json.h"

/* One of them is no deeper than a schema may be. */
bool same_values(yyjson_val *a, yyjson_val *b);
/* 1: two of @list are the same; 0: none are; Q_ETOOBIG: they are too deep to tell. */
int same_twice(yyjson_val *list);

#endif /* NODE_POLICY_GUARDRAILS_SAME_H_ */

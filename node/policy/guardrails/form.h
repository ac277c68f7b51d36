/* What `format` of JSON Schema names: dates, addresses and their like. Pure; fuzzed. */
#ifndef NODE_POLICY_GUARDRAILS_FORM_H_
#define NODE_POLICY_GUARDRAILS_FORM_H_

#include <stdbool.h>

#include "base/slice.h"

#define FORM_NAMES "date-time, date, time, duration, email, hostname, ipv4, ipv6, uri or uuid"

typedef bool (*form_is)(struct slice text);
form_is form_find(struct slice name); /* NULL: none of these. */

#endif /* NODE_POLICY_GUARDRAILS_FORM_H_ */

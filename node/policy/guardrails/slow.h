/* Patterns that Vectorscan cannot do: look-around, back-references. PCRE2 does them one after the
 * other, over whole texts, and gives up at a limit: a careless one could take hours. */
#ifndef NODE_POLICY_GUARDRAILS_SLOW_H_
#define NODE_POLICY_GUARDRAILS_SLOW_H_

#include <stddef.h>

#include "base/err.h"
#include "base/slice.h"

struct slow;
int slow_new(struct slice pattern, struct slow **ret, struct errmsg *err);
/* As JSON Schema has them: JavaScript's, in characters and not bytes. */
int slow_new_ecma(struct slice pattern, struct slow **ret, struct errmsg *err);
void slow_free(struct slow *s); /* NULL is fine. */
/* The first match from @at on. 0: found; Q_ENOTFOUND; Q_ETOOBIG: it takes too long to know. */
int slow_find(const struct slow *s, struct slice text, size_t at, size_t *ret_from, size_t *ret_to);

#endif /* NODE_POLICY_GUARDRAILS_SLOW_H_ */

/* Suggestions for a model name that may be misspelt. */
#ifndef NODE_ADMIN_ADVICE_SPELLING_H_
#define NODE_ADMIN_ADVICE_SPELLING_H_

#include "base/arena.h"

struct view;

/* Returns the listed model of @vendor whose name is nearly @model, or "". */
struct slice advice_meant(struct slice vendor, struct slice model);
/* The same among the names that @v lists, for a provider without a price list. */
struct slice advice_meant_listed(const struct view *v, struct slice name, struct arena *a);

#endif /* NODE_ADMIN_ADVICE_SPELLING_H_ */

/* The operator's prices for service tiers and counters that this release does not know. A model's
 * price replaces its provider's. The functions are pure, and @m may be NULL. */
#ifndef NODE_PRICING_NAMED_H_
#define NODE_PRICING_NAMED_H_

#include "node/pricing/price.h"

/* Returns the multiplier or price of @name, or -1 if it has none. For NULL, it is the highest. */
int64_t named_find(const struct spec_provider *p, const struct spec_model *m, enum named_kind kind,
                   const char *name);
/* Raises @times, the multiplier of a bound, for the tier @name, or for any tier if that is NULL. */
int64_t named_times_most(const struct spec_provider *p, const struct spec_model *m,
                         const char *name, int64_t times);
/* Puts these prices into @u, where every other function finds them. It may be repeated. */
void named_apply(const struct spec_provider *p, const struct spec_model *m, struct chat_usage *u);

#endif /* NODE_PRICING_NAMED_H_ */

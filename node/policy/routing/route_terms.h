/* The terms on which a caller may use a candidate. The functions are pure. */
#ifndef NODE_POLICY_ROUTING_ROUTE_TERMS_H_
#define NODE_POLICY_ROUTING_ROUTE_TERMS_H_

#include "node/policy/routing/route.h"
#include "node/pricing/tariff.h"

static inline bool route_has_tariff(const struct candidate *c, const struct spec_ratecard *card)
{
    return card != NULL || c->provider->spec.discount_ppm != 0 || c->provider->spec.discounts.n > 0;
}

/* Combines the provider's discount with @card. That and @listed may be NULL. */
const struct tariff *route_tariff(const struct candidate *c, const struct spec_ratecard *card,
                                  const struct spec_model *listed, struct arena *a);
/* Removes the targets that @k may use neither through their route nor by their own name. */
void route_keep_listed(struct route_plan *p, const struct view *v, const struct view_key *k,
                       struct arena *a);

/* Returns the value that the route's target sets for the field @name. It may be absent. */
struct body route_parameter(const struct candidate *to, struct slice name);
struct spec_prompt_cache route_prompt_cache(const struct candidate *to);
/* Returns how a request that hangs at @at may be raced, which is never SPEC_HEDGE_INHERIT. */
enum spec_hedge route_hedge(const struct candidate *at);
/* Whether @a and @b are hosts of one model, with the same settings. */
bool route_is_same_model(const struct view *v, const struct candidate *a,
                         const struct candidate *b);
/* Whether a parameter of the target or a header of its provider selects a vendor's guardrail. */
bool route_sets_guardrail(const struct candidate *c);

#endif /* NODE_POLICY_ROUTING_ROUTE_TERMS_H_ */

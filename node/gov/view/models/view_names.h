/* What a model name in a request stands for. The first of these that applies wins:
 *
 *   1. a route of that name
 *   2. `provider/model` with a configured provider, unless a pattern such as `openai/` + `*` names
 *      that provider
 *   3. the route with the longest matching pattern
 *   4. a bare name, at a provider whose vendor offers it
 *
 * A route's alias applies only where the request would otherwise be refused: nothing above serves
 * the name, or the key may not use what does. It is replaced by the route's name before any rule is
 * matched (node/filters/model_names.c). Of several routes that have it, the first in alphabetical
 * order that the key may use wins. Only a pattern from the same LiteLLM import yields to an alias.
 *
 * Calls, lists of models and warnings all ask view_name_resolve(). Thread: any. */
#ifndef NODE_GOV_VIEW_NAMES_H_
#define NODE_GOV_VIEW_NAMES_H_

#include "base/arena.h"
#include "node/gov/view/view.h"

#define VIEW_OFFERS_MAX 8

struct fsm;

/* A provider with this prefix may be a tenant's, so only routes lead to it. */
#define VIEW_ROUTED_PROVIDER "litellm.managed-"
static inline bool view_provider_is_routed(struct slice name)
{
    return slice_starts(name, SLICE(VIEW_ROUTED_PROVIDER));
}

/* The route that serves a name, or else the providers that can, best first. */
struct view_offers {
    const struct view_route *route;
    const struct view_provider *providers[VIEW_OFFERS_MAX];
    size_t n;
    struct slice model; /* Their name for it, which is part of the requested name. */
};
/* Returns whether anything serves @name. A bare name leads to the providers at which @key may use
 * it, if there are any. This does not authorize the name: view_key_allows_name() does. */
bool view_name_resolve(const struct view *v, const struct view_key *key, struct slice name,
                       struct view_offers *ret);

struct view_alias {
    struct view_alias *next; /* The next route that has it. */
    const struct view_route *route;
    struct slice of_targets; /* The alias if it selects targets, or else "". */
};
/* Returns what the alias @name means to @key, which may be NULL. Returns NULL if none applies. */
const struct view_alias *view_alias_find(const struct view *v, const struct view_key *key,
                                         struct slice name);
/* Returns the name of the route that the alias @name leads to, or else @name. */
struct slice view_name_unalias(const struct view *v, const struct view_key *key, struct slice name);
/* Whether @name has a meaning without aliases. */
bool view_name_is_served(const struct view *v, struct slice name);
bool view_has_aliases(const struct view *v);
/* Whether @name, or an alias, leads to a route with a response cache. */
bool view_name_is_cached(const struct view *v, const struct view_key *key, struct slice name);

/* Returns the name by which @key can call @id, a route or `provider/model`: @id itself, the bare
 * name if only that is allowed, or "". */
struct slice view_name_for_key(const struct view *v, const struct view_key *key, struct slice id);
/* Returns the next name that the key or its team spells out, and that the key can call as a bare
 * name or through a route; "" after the last. *@at starts at 0. No price list may have it. */
struct slice view_name_next_granted(const struct view *v, const struct view_key *key, size_t *at,
                                    struct view_offers *ret);
/* Returns the price of the model that @o leads to, or NULL, as for a route. */
const struct spec_model *view_offers_price(const struct view *v, const struct view_offers *o,
                                           int64_t now_ms);
/* Returns the `provider/model` that @o leads to, in @a, or else the requested name. */
struct slice view_offers_target(const struct view_offers *o, struct arena *a);
/* Whether @name, an entry of a key's or team's `models`, has wildcards. */
static inline bool view_name_is_glob(struct slice name)
{
    return slice_find(name, '*') < name.n || slice_find(name, '?') < name.n;
}
/* Returns a view of @f that can only resolve names; view_unref() it. It shares the tables of @last,
 * which may be NULL, if they are current. Thread: the owner of @f. */
struct view *view_build_names(const struct fsm *f, const struct view *last);
/* Whether the key may use @name, or a `provider/model` that it stands for. */
bool view_key_allows_name(const struct view *v, const struct view_key *key, struct slice name);
/* Whether the key may use @model, a name of @provider's own, at that provider. */
bool view_key_allows_target(const struct view *v, const struct view_key *key, struct slice provider,
                            struct slice model);
/* Whether @p is at the company that makes @model, as opposed to a reseller. */
bool view_provider_makes(const struct view_provider *p, struct slice model);
/* Returns the route that was @found for @name. If it is a pattern, that is a copy in @a whose
 * targets have the models that @name selects. */
const struct view_route *view_route_bind(const struct view *v, const struct view_route *found,
                                         struct slice name, struct arena *a);
/* Returns the price of all models of @p, which must have one. */
struct spec_model view_provider_price(const struct view_provider *p);
/* Whether @m is that price. Any name has it, so it does not show that a model exists. */
bool view_price_is_of_provider(const struct spec_model *m);
/* Whether @model, a name in a price list, is one that @p can be asked for. Lists also have
 * prefixes, other hosts' spellings and models that closed long ago. */
bool view_provider_takes_name(const struct view_provider *p, struct slice model);
/* Whether @m is not the model's own price but the highest of its family (`unpriced: family`). Its
 * `same_as` then names the family. */
bool view_price_is_of_family(const struct spec_model *m);
/* If @m is billed by a unit instead of tokens, returns "character", "second" or "image", and its
 * price in *@ret_pusd unless that is NULL. Otherwise, or if @m is NULL, returns NULL. */
const char *view_price_unit(const struct spec_model *m, int64_t *ret_pusd);

#endif /* NODE_GOV_VIEW_NAMES_H_ */

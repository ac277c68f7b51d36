/* The profile of a provider's model: the built-in rules, then the price lists, then its `model`
 * resource. Thread: any. */
#ifndef NODE_GOV_VIEW_PROFILE_H_
#define NODE_GOV_VIEW_PROFILE_H_

#include "node/gov/view/view.h"
#include "node/llm/profile/profile.h"

/* Each thread caches its recent results. Texts in @ret live as long as the view. */
void view_profile(const struct view *v, const struct view_provider *p, enum dialect dialect,
                  struct slice model, struct model_profile *ret);

/* Returns the origin of the setting @name: "model" for a resource, the source of a price list, or
 * "rules". */
struct slice view_profile_source(const struct view *v, const struct view_provider *p,
                                 struct slice model, const char *name);

/* Whether the model's resource has a `profile`. */
bool view_has_custom_profile(const struct view *v, const struct view_provider *p,
                             struct slice model);

bool view_model_is_retired(const struct view *v, const struct view_provider *p, struct slice model,
                           int64_t now_ms);

/* Returns the model in the `same_as` of this model's resource, without its vendor, or "". */
struct slice view_same_as(const struct view *v, struct slice provider, struct slice model);

/* Whether a `model` resource has exactly this name. */
bool view_has_model(const struct view *v, struct slice provider, struct slice model);

#endif /* NODE_GOV_VIEW_PROFILE_H_ */

/* Finds the built-in profile of a model from its name. Pure: no I/O, no clock, no view.
 *
 * A view adds what the price lists and the `model` resource say
 * (node/gov/view/models/view_profile.h). */
#ifndef NODE_LLM_PROFILE_PROFILE_H_
#define NODE_LLM_PROFILE_PROFILE_H_

#include "base/spec/profile/profile.h"
#include "node/llm/dialect/dialect.h"

struct vendor;

/* Applies the rules for @dialect, @vendor and the family of @model. @vendor is NULL for an unknown
 * server. No rule sets output_max, because only a price list or a resource can know it. */
void profile_find(const struct vendor *vendor, enum dialect dialect, struct slice model,
                  struct model_profile *ret);
/* Returns the foundation model's id within a Bedrock ARN or inference profile id. */
struct slice profile_bedrock_id(struct slice model);

#endif /* NODE_LLM_PROFILE_PROFILE_H_ */

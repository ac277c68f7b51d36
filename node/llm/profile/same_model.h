/* Whether two hosts' names stand for one model. Pure. */
#ifndef NODE_LLM_PROFILE_SAME_MODEL_H_
#define NODE_LLM_PROFILE_SAME_MODEL_H_

#include "base/slice.h"

/* A name without a date is any snapshot of its model. A name that says nothing equals only itself,
 * so in doubt the models differ. */
bool same_model_names(struct slice a, struct slice b);

#endif /* NODE_LLM_PROFILE_SAME_MODEL_H_ */

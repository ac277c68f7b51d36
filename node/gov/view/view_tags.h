/* Which of a request's tags its rules depend on. Thread: any. */
#ifndef NODE_GOV_VIEW_VIEW_TAGS_H_
#define NODE_GOV_VIEW_VIEW_TAGS_H_

#include "node/gov/view/view.h"

/* Returns a bit for each counted tag of @f that one of the caller's budgets, limits or guardrails
 * names in `match` or `each`, for any model. */
uint32_t view_tags_in_rules(const struct view *v, const struct view_key *k,
                            const struct view_facts *f);

#endif /* NODE_GOV_VIEW_VIEW_TAGS_H_ */

/* The margins and raised allowances that the cluster has learned
 * (raft/state/conditions/fsm_condition.h and fsm_allowance.h). Thread: any. */
#ifndef NODE_GOV_VIEW_MARGIN_H_
#define NODE_GOV_VIEW_MARGIN_H_

#include "node/gov/view/view.h"

struct bound;

/* Returns the margin of exactly this name at @provider, or NULL. It lives as long as @v. */
const struct bound *view_margin_find(const struct view *v, struct slice provider,
                                     struct slice model);

struct view_allowance {
    i128 configured; /* The largest of the budgets; 0 if none has one. */
    i128 amount;     /* What a request reserves. */
    i128 most;       /* How far that can rise. */
    /* The narrowest budget. Only its allowance rises, so that others who share the wider ones
     * reserve no more. It is NULL if no budget has an allowance. */
    const struct view_budget *account;
};
/* Returns the allowance in @unit of a request under the budgets of @path. */
struct view_allowance view_margin_allowance(const struct view *v, const struct view_path *path,
                                            struct slice provider, struct slice model,
                                            enum unit unit);

#endif /* NODE_GOV_VIEW_MARGIN_H_ */

/* The cures (base/wording/cure.h) for the refusals of budgets. They reveal no amount that the
 * caller could not read otherwise. Each is for req_error.cure, and may be "". Thread: worker. */
#ifndef NODE_PIPELINE_REQUEST_BUDGET_CURE_H_
#define NODE_PIPELINE_REQUEST_BUDGET_CURE_H_

#include "node/gov/lease/reserve.h"
#include "node/pipeline/request/req.h"

/* What should change in a budget beside its limit, which rises only if it still has to. */
struct budget_cure {
    bool clamp;
    enum allowance allows; /* The kind of allowance to set, if any. */
    i128 allowance;
    i128 need; /* What the request needs after these changes. */
};

/* Returns the allowance that is suggested for a budget of @unit. */
i128 budget_cure_usual_allowance(enum unit unit);
const char *budget_cure_shortage(const struct req *r, const struct view_budget *b,
                                 const struct gov_refusal *why, const struct budget_cure *c);
/* Returns the clause of a refusal's first sentence that links to where the caller can get more. */
const char *budget_cure_link(const struct req *r, const struct view_budget *b,
                             const struct gov_refusal *why);
/* For a response that was cut off, where it is not known which budget ran out. It is such a
 * clause. */
const char *budget_cure_cut(const struct req *r);
/* For an @amount that a child key could not set aside. @why is the state machine's message. */
const char *budget_cure_set_aside(const struct req *r, const char *why, i128 amount);
/* Gives an allowance to all budgets of @path that lack one of @kind. */
const char *budget_cure_unbounded(const struct req *r, const struct view_path *path,
                                  enum allowance kind);

#endif /* NODE_PIPELINE_REQUEST_BUDGET_CURE_H_ */

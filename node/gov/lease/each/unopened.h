/* A request does not wait long for its account in a soft or shadow budget with `each`. Its cost is
 * charged when the account exists. Without a leader, it is kept until one is back (unbooked.h).
 * What cannot be counted shows in the budget's coverage.
 * Thread: worker. */
#ifndef NODE_GOV_LEASE_EACH_UNOPENED_H_
#define NODE_GOV_LEASE_EACH_UNOPENED_H_

#include "node/gov/lease/reserve.h"
#include "node/gov/view/coverage.h"

/* @r also counts for @value of the budget @parent. */
void unopened_add(struct reservation *r, const struct view_budget *parent, struct slice value);
/* Without @a, the cost will not be known here, and is reported as not counted. */
void unopened_settle(struct reservation *r, const struct gov_actual *a);
/* Describes a failure of gov_each(). */
enum coverage_reason unopened_reason(int status);

#endif /* NODE_GOV_LEASE_EACH_UNOPENED_H_ */

/* The budgets and models of a self-service caller. Thread: Raft loop. */
#ifndef NODE_ADMIN_SELF_ENTITLEMENTS_H_
#define NODE_ADMIN_SELF_ENTITLEMENTS_H_

#include "node/admin/self/caller.h"

#define SELF_BUDGETS_MAX 64

struct self_budget {
    struct slice name;
    struct slice parent, value; /* With `each`. Otherwise they are the name, and "". */
    struct slice team;          /* Of the caller's key that it applies to. */
    struct spec_budget spec;
    bool shows_amounts;
};
struct self_budgets {
    struct self_budget v[SELF_BUDGETS_MAX];
    size_t n;
};
/* Returns the budgets that the caller's requests count against, in the arena. They point into the
 * view. */
struct self_budgets *self_budgets_find(const struct self_world *w, const struct self_caller *who);

/* Writes a list of the routes and priced models that the caller may use. If @key is not NULL, it
 * replaces the caller's keys. */
void self_models_write(const struct self_world *w, const struct self_caller *who,
                       const struct view_key *key, struct jsonw *out);

struct person_claims;
/* Returns @who under the name that has their balances. @claims are their token's, or NULL. */
const struct self_caller *self_as_customer(const struct self_world *w,
                                           const struct self_caller *who,
                                           const struct person_claims *claims);

#endif /* NODE_ADMIN_SELF_ENTITLEMENTS_H_ */

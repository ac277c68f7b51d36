/* Finds the rules that refuse requests without a quorum although a budget of those requests has an
 * overdraft. Thread: the one that owns the state. */
#ifndef NODE_ADMIN_ADVICE_ADVICE_OVERDRAFT_H_
#define NODE_ADMIN_ADVICE_ADVICE_OVERDRAFT_H_

#include "raft/state/fsm.h"

struct advice_overdraft_search {
    /* Set by the caller, who zeroes the rest. */
    struct arena *arena;
    void (*found)(struct advice_overdraft_search *s, struct slice budget,
                  const struct resource *rule, const char *message);
    bool is_by_team; /* Only two rules of the same team are compared. */
    /* Private. */
    struct overdrawn *budgets;
    size_t pass;
    struct resource at;
    char past[NAME_BYTES_MAX + 1];
};
/* Looks at one resource. Returns false after the last. */
bool advice_overdraft_step(struct advice_overdraft_search *s, const struct fsm *f);

struct advice;
struct advice_change;
/* Warns of each such pair of which @c writes one. */
void advice_overdraft(struct advice *a, const struct advice_change *c);

#endif /* NODE_ADMIN_ADVICE_ADVICE_OVERDRAFT_H_ */

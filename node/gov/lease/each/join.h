/* A user who is known to the cluster, but new to this node, needs permits and then credit. Asking
 * for each in turn takes two commits. The command that opens instances grants both in one, also if
 * the instances exist. Thread: worker. */
#ifndef NODE_GOV_LEASE_EACH_JOIN_H_
#define NODE_GOV_LEASE_EACH_JOIN_H_

#include "node/gov/lease/reserve.h"
#include "node/gov/permit/permit_hold.h"

/* Whether @p is an instance of which this node neither holds nor has asked for a share. */
static inline bool gov_join_is_new(const struct permit *p)
{
    return !atomic_load_explicit(&p->is_active, memory_order_relaxed) &&
           atomic_load(&p->total) == 0 && permit_key_is_instance(permit_key_of(p));
}

static inline bool gov_join_may_help(const struct permit_path *limits)
{
    for (size_t i = 0; i < limits->n; i++) {
        if (gov_join_is_new(limits->permits[i])) {
            return true;
        }
    }
    return false;
}

/* Call this before permit_hold_take(), with its @limits and @bound, and the reservation that will
 * follow. Nothing is reported back: the request waits for permits and credit as usual, and asks for
 * what it has not got. */
void gov_join(struct gov_worker *w, const struct gov_reserve *q, const struct view_facts *facts,
              const struct permit_path *limits, const struct bound *bound);

#endif /* NODE_GOV_LEASE_EACH_JOIN_H_ */

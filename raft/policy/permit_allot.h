/* How the leader divides a pool that has classes (a provider's `shares`): first among the classes,
 * then each class among the nodes. raft/LIMITS.md gives the reasons. Thread: raft. */
#ifndef RAFT_PERMIT_ALLOT_H_
#define RAFT_PERMIT_ALLOT_H_

#include "base/money.h"
#include "raft/policy/permit_split.h"

/* A node with waiting requests reports five times a second. One that has stopped is granted nothing
 * more, because what a dead node holds is lost for long. */
#define PERMIT_FRESH_MS 750
/* Every node reports once a second. The use of one that has stopped counts for no class. */
#define PERMIT_CLASSED_MS 2000

struct permit_pace { /* How much of a rate's idle guarantees may be on loan. */
    i128 released;   /* In permits times milliseconds of the window. */
    uint64_t at_ms;
};

/* Sets the `allotments`, `is_changed`, `grant`, `target` and `cap` of each demand from its claims
 * and `has`. */
void permit_allot(struct permit_demand **all, size_t n, const struct permit_supply *supply,
                  struct permit_pace *pace, uint64_t now_ms);

#endif /* RAFT_PERMIT_ALLOT_H_ */

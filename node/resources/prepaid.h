/* Finds out which keys of a team pay from prepaid credit. A key pays if a prepaid budget matches
 * its requests whatever their headers say. Thread: Raft loop. */
#ifndef NODE_RESOURCES_PREPAID_H_
#define NODE_RESOURCES_PREPAID_H_

#include "raft/state/fsm.h"

struct prepaid_match;
struct prepaid_team {
    const struct fsm *fsm;
    struct slice name, org;
    struct prepaid_match *shared; /* The team's prepaid budgets that name no key. */
    bool is_whole;                /* One of them matches every key that the team could have. */
};

void prepaid_team_read(const struct fsm *f, struct slice team, struct arena *a,
                       struct prepaid_team *ret);
/* Whether the team's key @id pays if it has the stored form @spec. */
bool prepaid_key_pays(const struct prepaid_team *t, struct slice id, struct slice spec);
/* Whether any key of the team pays, even a revoked one. */
bool prepaid_team_pays(const struct prepaid_team *t);

#endif /* NODE_RESOURCES_PREPAID_H_ */

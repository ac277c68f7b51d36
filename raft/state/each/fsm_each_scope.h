/* Which teams a budget or limit with `each: team` is for. They are known in advance, so their
 * children come with the rule or the team, and end only when the team leaves. */
#ifndef RAFT_STATE_EACH_FSM_EACH_SCOPE_H_
#define RAFT_STATE_EACH_FSM_EACH_SCOPE_H_

#include "base/json.h"
#include "base/strmap.h"
#include "raft/state/fsm.h"

/* Such rules refer to the team of this name, which none can have. */
#define EACH_ALL_TEAMS "*"

/* Whether @spec, that of a rule, has `each: team`. */
bool fsm_each_scope_is_teams(struct slice spec);

/* Whether @team exists and @spec is for it. @changed, which may be NULL, has the operations on
 * teams that have yet to be applied, by name. */
bool fsm_each_scope_has(struct fsm *f, const struct strmap *changed, yyjson_val *spec,
                        struct slice team);

/* Calls @each with stored teams that @spec may be for: all that have an exception, and at most
 * *@room others, which it counts down. */
void fsm_each_scope_walk(struct fsm *f, yyjson_val *spec, size_t *room,
                         void (*each)(void *arg, struct slice team), void *arg);

#endif /* RAFT_STATE_EACH_FSM_EACH_SCOPE_H_ */

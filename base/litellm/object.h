/* Converts one object of LiteLLM's, as its database or its management API has it, to resources.
 *
 *   object        resource       LITELLM_ID of that resource   of its budget and its limit
 *   organization  org            organization_id               org/ID
 *   team          team           team_id                       team/ID
 *   user          user           user_id                       user/ID
 *   key           key            token                         key/ID
 *   membership    user           the same as its budget's      member/PAIR(team_id, user_id)
 *
 * A rule for one model has model/PAIR(model, RULE), and one of budget_limits has
 * window/PAIR(duration, RULE), where RULE is the last column. PAIR is litellm_pair().
 *
 * A new resource is named litellm_stable_name() of that id. An import does so only for users, and
 * names the others after their aliases: pass those names in the source's `known`. */
#ifndef BASE_LITELLM_OBJECT_H_
#define BASE_LITELLM_OBJECT_H_

#include "base/json.h"
#include "base/litellm/litellm.h"

/* The name and the id of the team for keys that have none. */
#define LITELLM_DEFAULT_TEAM    "litellm"
#define LITELLM_DEFAULT_TEAM_ID "(no team)"
/* Annotations of teams, for the members and users who are added later. The first holds a member's
 * default budget as JSON. The second is on the default team, if users' budgets cover all teams. */
#define LITELLM_MEMBER_BUDGET "litellm/team_member_budget"
#define LITELLM_COVERS_TEAMS  "litellm/apply_user_budget_to_team_keys"

enum litellm_table {
    LITELLM_ORGS,
    LITELLM_TEAMS,
    LITELLM_USERS,
    LITELLM_MEMBERS,
    LITELLM_KEYS,
    LITELLM_END_USERS,
    LITELLM_BUDGETS,
    LITELLM_GROUPS,
    LITELLM_WINDOWS,
    LITELLM_TABLES_N_
};

/* Converts @rows[@table], where @table is at most LITELLM_KEYS. The other rows are those on which
 * it depends, or NULL: a key needs its team, user and membership. Numbers must be raw or strings,
 * and a row may hold the columns of its budget itself. Only the source's time, level and names are
 * read. The default team is written if it is needed and not `known`. A restriction that cannot be
 * honored counts in `n_wider`. Call litellm_result_deinit() in any case. */
int litellm_convert_object(const struct litellm_source *from, enum litellm_table table,
                           yyjson_val *const rows[LITELLM_TABLES_N_], struct litellm_result *ret,
                           struct errmsg *err);

/* Returns a valid name that depends only on @id: its beginning, and a digest. */
struct slice litellm_stable_name(struct arena *a, struct slice id);
/* Joins two ids without ambiguity. */
struct slice litellm_pair(struct arena *a, struct slice first, struct slice second);

#endif /* BASE_LITELLM_OBJECT_H_ */

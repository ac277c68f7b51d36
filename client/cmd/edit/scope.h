/* Finds and names budgets and rate limits by their scope: the requests that they count. People know
 * their team's name better than that of its budget. Functions return the exit code. */
#ifndef CLIENT_CMD_EDIT_SCOPE_H_
#define CLIENT_CMD_EDIT_SCOPE_H_

#include "client/cmd/edit/changes.h"

/* Finds out whether @name is that of a team, and of no resource of @kind. */
int scope_is_team(struct cli *cli, enum kind kind, const char *name, bool *ret);
/* Gives the resource with the `match` and `each` that @c sets, and its unit and period if @c has
 * them. It gives NULL if there is none, and fails if there are several. */
int scope_find(struct cli *cli, struct changes *c, enum kind kind, const char **ret_name);
/* Gives the default name of a new one, such as research-month or research-rate. */
int scope_name(struct cli *cli, struct changes *c, enum kind kind, const char **ret_name);
/* Warns of each resource of @kind that is for @key, but only while it is in another @team. */
void scope_warn_of_move(struct cli *cli, enum kind kind, const char *key, const char *team);
/* Fetches all pages of @path, which has a query. With --team, it fetches only that team's items. */
int scope_list(struct cli *cli, const char *path, yyjson_val **ret, yyjson_val **ret_items);
/* The same for the status of budgets: of all, or of the values of @parent unless that is NULL. It
 * fails if the team does not exist. */
int scope_budgets(struct cli *cli, const char *path, const char *parent, yyjson_val **ret_items);

#endif /* CLIENT_CMD_EDIT_SCOPE_H_ */

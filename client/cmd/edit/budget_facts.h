/* After a command has set a budget, tells on stderr what decides whether requests are served: the
 * other budgets that apply, and the spending in its window that it does not count. */
#ifndef CLIENT_CMD_EDIT_BUDGET_FACTS_H_
#define CLIENT_CMD_EDIT_BUDGET_FACTS_H_

#include "client/cli.h"

enum budget_age {
    BUDGET_CHANGED,
    BUDGET_NEW,
    BUDGET_WITH_OWNER, /* It was created together with its team, so nothing was spent before. */
};

/* Does so for the budget or value @name. With --count-spent, it first charges that spending, and
 * only this can fail. Returns the exit code. */
int budget_facts_report(struct cli *cli, const char *name, enum budget_age age);
/* Lists the budgets of a new key. */
void budget_facts_of_key(struct cli *cli, const char *id);
/* Reports on the budgets in @f that the write with this @reply has changed, if it is small. */
struct file;
void budget_facts_of_file(struct cli *cli, const struct file *f, yyjson_val *reply);

#endif /* CLIENT_CMD_EDIT_BUDGET_FACTS_H_ */

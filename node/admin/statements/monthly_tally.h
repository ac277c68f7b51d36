/* Lines of a month that are added up by what they are for, in the order of a statement. */
#ifndef NODE_ADMIN_STATEMENTS_MONTHLY_TALLY_H_
#define NODE_ADMIN_STATEMENTS_MONTHLY_TALLY_H_

#include "raft/state/months/month.h"
#include "raft/table/table.h"

/* Free it with table_deinit(). The texts of its lines are not copied. */
void monthly_tally_init(struct table *t);
/* Adds @l, or subtracts it if @sign is -1. A line that comes to nothing is dropped. */
void monthly_tally_add(struct table *t, const struct month_line *l, int sign);
/* Begin with an empty *@at. */
bool monthly_tally_next(const struct table *t, struct slice *at, struct month_line *ret);

#endif /* NODE_ADMIN_STATEMENTS_MONTHLY_TALLY_H_ */

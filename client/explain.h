/* The tables of base/spec as text: what `quoratectl explain` prints, and
 * docs/reference/configuration.md. */
#ifndef CLIENT_EXPLAIN_H_
#define CLIENT_EXPLAIN_H_

#include "base/spec/field.h"

/* "budget", "budgets" or "node" -> its table and its name; NULL: neither. */
const struct field_table *explain_table(struct slice word, const char **ret_name);
/* Whether @path begins with the name of a table: "budget.match.team". */
bool explain_is_path(struct slice path);
/* Q_ENOTFOUND with a sentence when the table has no such field. */
int explain_add(struct slice path, struct buf *out, struct errmsg *err);
/* A line for each path that goes on what is @begun, by one name: "budget.w" -> "budget.window". */
void explain_add_paths(struct slice begun, struct buf *out);

enum explain_page {
    EXPLAIN_COMMON,   /* docs/reference/configuration.md */
    EXPLAIN_ADVANCED, /* docs/reference/advanced-configuration.md */
};

void explain_add_reference(enum explain_page page, struct buf *out);

#endif /* CLIENT_EXPLAIN_H_ */

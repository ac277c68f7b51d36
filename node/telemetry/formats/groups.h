/* Groups rows by a text field in linear time. Groups, and the rows in them, keep the input order.
 * Rows in which the field is empty are omitted. Does no I/O. */
#ifndef NODE_TELEMETRY_FORMATS_GROUPS_H_
#define NODE_TELEMETRY_FORMATS_GROUPS_H_

#include <stddef.h>

#include "base/arena.h"
#include "base/strmap.h"
#include "node/telemetry/store/row.h"

#define GROUPS_BY(member) offsetof(struct row, member)
#define GROUPS_ANY        ROW_KIND_N_

struct group {
    struct slice key;
    struct row *rows; /* Copies, whose strings point into the originals. */
    size_t n;
};

struct groups {
    struct group *v;
    size_t n;
    struct strmap index;
    struct arena arena;
};

/* Groups the rows of @kind, or all with GROUPS_ANY. */
void groups_init(struct groups *g, const struct row *rows, size_t n, size_t by, enum row_kind kind);
void groups_deinit(struct groups *g);
struct group groups_get(const struct groups *g, struct slice key); /* Empty for an unknown key. */

#endif /* NODE_TELEMETRY_FORMATS_GROUPS_H_ */
